// Shared by the test files that run lists of seeds.

import { expect, it } from "vitest";
import { failureText, runAnySeed } from "./run.ts";
import { seedRange } from "./situations.ts";

const seedsEach = 8;
const groups = 9;
const seedsPerFile = seedsEach * groups;

/** Defines one file's share of the first 144 seeds. They are split so that no file takes long. */
export function seedGroups(file: number): void {
  for (let group = 0; group < groups; group++) {
    const first = 1 + file * seedsPerFile + group * seedsEach;
    it(`finds nothing wrong in seeds ${first} to ${first + seedsEach - 1}`, async () => {
      await expectSeedsToPass(seedRange(first, seedsEach));
    });
  }
}

/** A failure ends with the command that repeats its seed. */
export async function expectSeedsToPass(seeds: readonly number[]): Promise<void> {
  for (const seed of seeds) {
    const result = await runAnySeed(seed);
    if (result.failure) throw new Error(failureText(result));
    expect(result.batches, `npm run sim -- --seed ${seed} --trace`).toBeGreaterThan(0);
  }
}
