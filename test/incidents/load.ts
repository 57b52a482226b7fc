/** The work that runs in every round: a small job every few seconds, with a task for every worker. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Skein } from "skein";
import type { World } from "../chaos/world.ts";
import type { Random } from "../simulator/random.ts";
import { render } from "./tasks/render.ts";

export const loadQueue = "film";

export const numbers = (count: number): number[] => Array.from({ length: count }, (_, n) => n);

export function startLoad(world: World, random: Random, mishap: string): AsyncDisposable {
  const over = new AbortController();
  const paceMs = random.between(1_800, 3_000);
  const ended = (async () => {
    while (!over.signal.aborted) {
      try {
        await using skein = await world.connect(5_000);
        while (!over.signal.aborted) await Promise.all([submit(skein), sleep(paceMs)]);
      } catch {
        // A fault has stopped the program. Its supervisor starts it again.
        await sleep(paceMs);
      }
    }
  })();
  function submit(skein: Skein): Promise<unknown> {
    const count = random.between(1, 2) * world.workers.length;
    const frames = numbers(count).map(() => ({ ms: random.between(200, 600), mishap }));
    return skein.map(render, frames, { queue: loadQueue, signal: over.signal });
  }
  return {
    async [Symbol.asyncDispose]() {
      over.abort();
      await ended;
    },
  };
}
