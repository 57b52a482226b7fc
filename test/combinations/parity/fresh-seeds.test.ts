// `runTask` treats the options of steps as a cluster does. Every shard of the sweep runs this file with fresh seeds.

import { expect, test } from "vitest";
import { testSeed } from "../../tools/seed.ts";
import { failuresIn, runSeeds, seedsFrom } from "../run.ts";

const count = 20;

test("generated tasks have the same calls and outcomes in runTask as on a cluster", async () => {
  const results = await runSeeds(seedsFrom(testSeed * count + 1, count), { parity: true });
  expect(failuresIn(results)).toEqual([]);
});
