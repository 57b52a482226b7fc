// The seeds that show known faults of the product. differential.test.ts runs them as expected failures.

const warning = (call: string) => `An earlier attempt called "${call}", but this one has not.`;
const extraRun = (step: string) => `${step} ran 1 times, and not 0`;
const wrongResult = 'it ends with {"result":';

const doubtedSwitch = "a race takes a second branch after a deploy, and only a doubt is reported";
const warnedSwitch = "a race takes a second branch after a deploy, with a warning";
const falseWarning = "a deterministic program is warned about nondeterminism";

/** `known` has the beginning of each difference. Once a seed passes, move it to that file's regression seeds. */
export const counterexamples: [seed: number, symptom: string, known: string[]][] = [
  [102_254, doubtedSwitch, [wrongResult, extraRun("n won by 1")]],
  [187_806, doubtedSwitch, [wrongResult, extraRun("nb won by 1")]],
  [541_902, doubtedSwitch, [wrongResult, extraRun("na won by 1")]],
  [104_238, warnedSwitch, [warning("nc won by 0"), wrongResult, extraRun("nc won by 1")]],
  [292_430, doubtedSwitch, [extraRun("nba won by 1")]],
  [123_624_018_414, doubtedSwitch, [wrongResult, extraRun("nc won by 1")]],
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
