/** Five programs. Each sends the same work every time, and `scale` below 1 makes it smaller. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Skein } from "skein";
import { between, randomFrom } from "../random.ts";
import { flaky, nap } from "./tasks.ts";

export interface Load {
  readonly what: string;
  /** The workers of the first run, and of the second. */
  readonly workers: readonly [number, number];
  run(skein: Skein, scale: number): Promise<unknown>;
}

/** `queues` and `retries` are held out: the replay was written without a look at their errors. */
export const loads: Readonly<Record<string, Load>> = {
  short: {
    what: "tasks of 5 to 35 ms",
    workers: [2, 4],
    run: (skein, scale) => naps(skein, times(1, 1_600 * scale, 5, 35)),
  },
  long: {
    what: "tasks of 0.5 to 2.5 s",
    workers: [5, 3],
    run: (skein, scale) => naps(skein, times(2, 40 * scale, 500, 2_500)),
  },
  waiting: {
    what: "a program that waits for each job",
    workers: [2, 4],
    async run(skein, scale) {
      for (let round = 0; round < 8 * scale; round++) {
        await naps(skein, times(10 + round, 14, 150, 450));
        await sleep(300);
      }
    },
  },
  queues: {
    what: "two queues (held out)",
    workers: [3, 5],
    async run(skein, scale) {
      await skein.client.setQueue("film", { weight: 3_000 });
      const night = naps(skein, times(3, 70 * scale, 200, 800), "night");
      const film = [1, 2, 3].map(async (n) => {
        await sleep(n * 2_000 * scale);
        await naps(skein, times(20 + n, 24 * scale, 150, 450), "film");
      });
      await Promise.all([night, ...film]);
    },
  },
  retries: {
    what: "retries (held out)",
    workers: [4, 2],
    async run(skein, scale) {
      const failures = [0, 1, 0, 0, 2, 0, 1];
      const inputs = times(4, 80 * scale, 150, 650).map((ms, i) => ({
        ms,
        failures: failures[i % failures.length] ?? 0,
      }));
      await (await skein.map(flaky, inputs)).results();
    },
  },
};

function times(seed: number, count: number, minMs: number, maxMs: number): number[] {
  const random = randomFrom(seed);
  return Array.from({ length: Math.ceil(count) }, () => between(random, minMs, maxMs));
}

async function naps(skein: Skein, inputs: readonly number[], queue = "default"): Promise<void> {
  await (await skein.map(nap, inputs, { queue })).results();
}
