// The seeds whose programs earlier engines got wrong. differential.test.ts runs them with
// their reads in steps, as foreign awaits, and in an old bundle.

/** These were recorded before programs had backoffs. */
const withoutBackoffs = [
  // A deploy changed a winner.
  ...[4_230, 104_982, 109_494, 111_086, 147_238, 257_894, 366_310, 237_127_616_342],
  // 0.11.0 took a second branch, with or without a warning.
  ...[102_254, 187_806, 541_902, 104_238, 292_430, 123_624_018_414, 501_390, 512_606],
  // 0.11.0 warned a deterministic program about nondeterminism.
  ...[516_910, 537_857],
  // 0.11.0 also differed from the reference in this one, and in those below.
  8_318,
];
const withBackoffs = [1_002_937, 1_014_564, 1_022_390, 9_400_457];

export const counterexamples = [
  ...withoutBackoffs.map((seed) => ({ seed, hasBackoffs: false })),
  ...withBackoffs.map((seed) => ({ seed, hasBackoffs: true })),
];
