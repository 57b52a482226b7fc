// Searches for new faults of steps. `.ci/run search` runs this file with fresh values of SKEIN_SEED.

import { test } from "vitest";
import { testSeed } from "../tools/seed.ts";
import { expectBlockToPass, seedsPerBlock } from "./seeds.ts";

test("the programs of fresh seeds run as the reference does", async () => {
  const offset = testSeed * seedsPerBlock;
  console.log(`SKEIN_SEED=${testSeed}, steps: seeds ${offset + 1}..${offset + seedsPerBlock}`);
  await expectBlockToPass(testSeed);
});
