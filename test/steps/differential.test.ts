// Seeded programs have the same effects, branches and result on Skein as in one run of a process that never dies.

import { beforeAll, describe, expect, test } from "vitest";
import { counterexamples } from "./counterexamples.ts";
import { checkSeed, firstBackoffSeed } from "./differential.ts";
import { expectBlockToPass, seedsPerBlock } from "./seeds.ts";

test("the programs of the first 250 seeds run as the reference does", async () => {
  await expectBlockToPass(0);
});

test("the first 250 programs with backoffs of their own run as the reference does", async () => {
  await expectBlockToPass(firstBackoffSeed / seedsPerBlock);
});

test.each([4_230, 104_982, 109_494, 111_086, 147_238, 257_894, 366_310, 237_127_616_342])(
  "a race with a read keeps its winner across the deploys of seed %i",
  async (seed) => {
    // These seeds were recorded before programs had backoffs.
    expect((await checkSeed(seed, undefined, false)).differences).toEqual([]);
  },
);

describe.each(counterexamples)("seed %i, in which %s,", (seed, _symptom, known) => {
  let differences: string[] = [];
  let reports: string[] = [];

  // `test.fails` accepts any error, so the seed runs outside it, and an ordinary test pins the symptom.
  beforeAll(async () => {
    // These seeds were recorded before programs had backoffs.
    const run = await checkSeed(seed, undefined, false);
    differences = run.differences;
    reports = [...run.subject.doubts, ...run.subject.faults];
  });

  test("has exactly the known differences", () => {
    expect(differences).toEqual(known.map((text) => expect.stringContaining(text)));
  });

  test("is not silent", () => {
    expect(reports).not.toEqual([]);
  });

  test.fails("runs as the reference does", () => {
    expect(differences).toEqual([]);
  });
});
