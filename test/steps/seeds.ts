// Runs a block of seeds for the test files of steps.

import { expect } from "vitest";
import { checkSeed } from "./differential.ts";
import { Tally } from "./tally.ts";

export const seedsPerBlock = 250;

/** Each of these occurs in about 20 seeds of a block, or more. */
const expected = [
  ...["attempts", "retries", "wakes", "unrecorded"],
  ...["style guide", "style foreign", "style old"],
  ...["edit insert", "edit remove", "edit rename", "edit swap"],
  ...["parked unrecorded_await", "parked replay_diverged", "remedy hint"],
];

/** Block 0 begins with seed 1. A failure names the command that repeats its seed. */
export async function expectBlockToPass(block: number): Promise<void> {
  const tally = new Tally();
  for (let seed = block * seedsPerBlock + 1; seed <= (block + 1) * seedsPerBlock; seed++) {
    const { differences, subject } = await checkSeed(seed);
    expect(differences, `npm run sim:steps -- --seeds ${seed} --trace`).toEqual([]);
    tally.add(subject);
  }
  expect(expected.filter((name) => !tally.counts[name])).toEqual([]);
}
