// Shows that the differential test can fail: it catches a bug in each rule of steps.

import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { expect, test } from "vitest";
import { bundleMutant } from "../simulator/mutate.ts";
import { stepMutants } from "./mutants.ts";

const hunt = `
import { parentPort, workerData } from "node:worker_threads";
import { checkSeed } from "./test/steps/differential.ts";
(async () => {
  for (const seed of workerData) {
    if ((await checkSeed(seed)).differences.length > 0) return parentPort.postMessage(seed);
  }
  parentPort.postMessage(undefined);
})();
`;

test.each(stepMutants)("it is caught that $name", async (mutant) => {
  const seeds = Array.from({ length: 5_000 }, (_, i) => i + 1);
  const workerData = mutant.seed === undefined ? seeds : [mutant.seed, ...seeds];
  const worker = new Worker(await bundleMutant(mutant, hunt), { eval: true, workerData });
  const [seed] = await once(worker, "message");
  await worker.terminate();
  expect(seed).toBeDefined();
});
