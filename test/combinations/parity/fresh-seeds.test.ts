// `runTask` treats the options of steps as a cluster does. `.ci/run search` runs this file with fresh values of SKEIN_SEED.

import { expect, test } from "vitest";
import { testSeed } from "../../tools/seed.ts";
import { failuresIn, runSeeds, seedsFrom } from "../run.ts";

const count = 20;

test("generated tasks have the same calls and outcomes in runTask as on a cluster", async () => {
  const results = await runSeeds(seedsFrom(testSeed * count + 1, count), { parity: true });
  expect(failuresIn(results)).toEqual([]);
});
