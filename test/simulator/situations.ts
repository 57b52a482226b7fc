// Runs seeds until a workload has met each situation that it counts, so that no checker passes for lack of cases.

import { failureText, runAnySeed, type RunResult } from "./run.ts";

export function seedRange(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => first + i);
}

/**
 * Runs at least `seedsMin` seeds, and then stops as soon as every situation has occurred. Returns how often each did.
 * Throws if a seed fails.
 */
export async function countSituations(
  seeds: readonly number[],
  countsOf: (result: RunResult) => Readonly<Record<string, number>>,
  seedsMin = 1,
): Promise<Map<string, number>> {
  const totals = new Map<string, number>();
  for (const [index, seed] of seeds.entries()) {
    if (index >= seedsMin && unmet(totals).length === 0) break;
    const result = await runAnySeed(seed);
    if (result.failure) throw new Error(failureText(result));
    const counts = Object.entries(countsOf(result));
    if (counts.length === 0) throw new Error(`Seed ${seed} does not run this workload.`);
    for (const [name, count] of counts) totals.set(name, (totals.get(name) ?? 0) + count);
  }
  return totals;
}

export function unmet(totals: ReadonlyMap<string, number>): string[] {
  return [...totals.keys()].filter((name) => totals.get(name) === 0);
}
