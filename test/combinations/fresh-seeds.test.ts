// Searches for new faults where features meet. `.ci/run search` runs this file with fresh values of SKEIN_SEED.

import { expect, test } from "vitest";
import { testSeed } from "../tools/seed.ts";
import { failuresIn, runSeeds, seedsFrom } from "./run.ts";

const count = 250;

test("payments and seats are right in fresh seeds", async () => {
  const first = testSeed * count + 1;
  console.log(`SKEIN_SEED=${testSeed}, combinations: seeds ${first}..${first + count - 1}`);
  expect(failuresIn(await runSeeds(seedsFrom(first, count)))).toEqual([]);
});
