// Runs a block of seeds for the test files of steps.

import { expect } from "vitest";
import { counterexamples } from "./counterexamples.ts";
import { checkSeed } from "./differential.ts";

export const seedsPerBlock = 250;

/** Block 0 begins with seed 1. A failure names the command that repeats its seed. */
export async function expectBlockToPass(block: number): Promise<void> {
  const totals = { attempts: 0, retries: 0, wakes: 0, unrecorded: 0 };
  for (let seed = block * seedsPerBlock + 1; seed <= (block + 1) * seedsPerBlock; seed++) {
    // The gate checks the exact symptom of each of these.
    if (counterexamples.some(([known]) => known === seed)) continue;
    const { differences, subject } = await checkSeed(seed);
    expect(differences, `npm run sim:steps -- --seeds ${seed} --trace`).toEqual([]);
    totals.attempts += subject.attempts;
    totals.retries += subject.retries;
    totals.wakes += subject.leader.wakes;
    totals.unrecorded += subject.unrecorded.length;
  }
  expect(Math.min(...Object.values(totals))).toBeGreaterThan(0);
}
