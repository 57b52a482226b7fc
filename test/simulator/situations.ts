// Runs seeds until a workload has met each situation that it counts, so that no checker passes for lack of cases.

import { failureText, runAnySeed, type RunResult } from "./run.ts";

export function seedRange(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => first + i);
}

/** Returns the situations that none of the seeds met, and throws if one fails. It runs at least `seedsMin` of them. */
export async function unmetSituations(
  seeds: readonly number[],
  countsOf: (result: RunResult) => Readonly<Record<string, number>>,
  seedsMin = 1,
): Promise<string[]> {
  let unmet: string[] | undefined;
  for (const [index, seed] of seeds.entries()) {
    if (index >= seedsMin && unmet?.length === 0) break;
    const result = await runAnySeed(seed);
    if (result.failure) throw new Error(failureText(result));
    const counts = countsOf(result);
    unmet = (unmet ?? Object.keys(counts)).filter((name) => !counts[name]);
  }
  if (!unmet) throw new Error("No seed was given.");
  return unmet;
}
