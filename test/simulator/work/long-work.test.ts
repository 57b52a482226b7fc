// The seeds with flows, rates, gangs and schedules.

import { describe, expect, it } from "vitest";
import { failureText, runSeed } from "../run.ts";
import { firstWorkSeed } from "./knobs.ts";

describe("the simulator with flows, rates, gangs and schedules", () => {
  it("finds nothing wrong in 37 more seeds, which meet the situations that it counts", () => {
    const totals = new Map<string, number>();
    for (let seed = firstWorkSeed + 3; seed < firstWorkSeed + 40; seed++) {
      const result = runSeed(seed);
      if (result.failure) throw new Error(failureText(result));
      for (const [name, count] of Object.entries(result.work)) {
        totals.set(name, (totals.get(name) ?? 0) + count);
      }
    }
    expect(totals.get("children")).toBeGreaterThan(500);
    expect([...totals].filter(([, count]) => count === 0)).toEqual([]);
  });
});
