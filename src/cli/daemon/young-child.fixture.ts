// Allocates under the limit of footprint.ts, and prints the MiB of one half of the young generation at each stage.

import { once } from "node:events";
import { setImmediate as nextTurn } from "node:timers/promises";
import { getHeapSpaceStatistics } from "node:v8";
import { Worker } from "node:worker_threads";
import { limitYoungGeneration } from "./footprint.ts";

const survivors: number[][] = [];
// By this clock, collections are first an hour apart, then take all of the time, and then are an hour apart again.
let [now, stepMs] = [0, 3_600_000];
limitYoungGeneration(process, { now: () => (now += stepMs) });
const limited = await allocate();
await once(new Worker("", { eval: true }), "exit");
const afterThread = await allocate();
stepMs = 0;
let loaded = afterThread;
for (let round = 0; round < 200 && loaded === afterThread; round++) loaded = await allocate();
stepMs = 3_600_000;
let calmed = loaded;
// Only a full collection shrinks the generation, and so many survivors soon cause one.
for (let round = 0; round < 200 && calmed > limited; round++) calmed = await allocate(500_000);
process.stdout.write([limited, afterThread, loaded, calmed].join("\n"));

async function allocate(kept = 50_000): Promise<number> {
  for (let i = 0; i < 500_000; i++) {
    survivors[i % kept] = Array.of(i, i, i);
    if (i % 2_000 === 0) await nextTurn();
  }
  const young = getHeapSpaceStatistics().find((space) => space.space_name === "new_space");
  if (!young) throw new Error("V8 reports no young generation");
  return Math.round((young.space_used_size + young.space_available_size) / 2 ** 20);
}
