// Seeded programs have the same effects, branches and result on Skein as in one run of a process that never dies.

import { beforeAll, describe, expect, test } from "vitest";
import { checkSeed } from "./differential.ts";
import { expectBlockToPass } from "./seeds.ts";

test("the programs of the first 250 seeds run as the reference does", async () => {
  await expectBlockToPass(0);
});

test.each([104_982, 109_494, 111_086, 147_238, 257_894, 366_310])(
  "a race with a read keeps its winner across the deploys of seed %i",
  async (seed) => {
    expect((await checkSeed(seed)).differences).toEqual([]);
  },
);

const warning = (call: string) => `An earlier attempt called "${call}", but this one has not.`;
const extraRun = (step: string) => `${step} ran 1 times, and not 0`;
const wrongResult = 'it ends with {"result":';

const silentSwitch = "a race silently takes a second branch after a deploy";
const warnedSwitch = "a race takes a second branch after a deploy, with a warning";
const falseWarning = "a deterministic program is warned about nondeterminism";

/** Known faults of the product, with the beginning of each difference. Move a seed to the test above once it passes. */
const counterexamples: [seed: number, symptom: string, known: string[]][] = [
  [102_254, silentSwitch, [wrongResult, extraRun("n won by 1")]],
  [187_806, silentSwitch, [wrongResult, extraRun("nb won by 1")]],
  [541_902, silentSwitch, [wrongResult, extraRun("na won by 1")]],
  [4_230, warnedSwitch, [warning("naa won by 0"), extraRun("naa won by 1")]],
  [104_238, warnedSwitch, [warning("nc won by 0"), wrongResult, extraRun("nc won by 1")]],
  [292_430, warnedSwitch, [warning("nba won by 1"), extraRun("nba won by 1")]],
  [501_390, warnedSwitch, [warning("n won by 0"), wrongResult, extraRun("n won by 1")]],
  [
    512_606,
    warnedSwitch,
    [
      ...["naaa won by 0", "naaa won by 1", "nbaa won by 0", "nbaa won by 1"].map(warning),
      ...["naaa won by 1", "nbaa won by 1"].map(extraRun),
    ],
  ],
  [516_910, `${falseWarning} after a deploy`, [warning("nbaba")]],
  [537_857, `${falseWarning} without a deploy`, [warning("naba")]],
];

describe.each(counterexamples)("seed %i, in which %s,", (seed, _symptom, known) => {
  let differences: string[] = [];

  // `test.fails` accepts any error, so the seed runs outside it, and an ordinary test pins the symptom.
  beforeAll(async () => {
    ({ differences } = await checkSeed(seed));
  });

  test("has exactly the known differences", () => {
    expect(differences).toEqual(known.map((text) => expect.stringContaining(text)));
  });

  test.fails("runs as the reference does", () => {
    expect(differences).toEqual([]);
  });
});
