// Seeds with services.

import { describe, expect, it } from "vitest";
import { failureText, runSeed } from "../run.ts";
import { firstServiceSeed } from "./knobs.ts";

/** These arise in few seeds, and each change of the rules changes in which. */
const rare = new Set(["madeRoom", "recalledCalls"]);

describe("the simulator with services", () => {
  it("finds nothing wrong in 12 seeds, which meet the situations that it counts", () => {
    const totals = new Map<string, number>();
    for (let seed = firstServiceSeed; seed < firstServiceSeed + 12; seed++) {
      const result = runSeed(seed);
      if (result.failure) throw new Error(failureText(result));
      for (const [name, count] of Object.entries(result.services)) {
        totals.set(name, (totals.get(name) ?? 0) + count);
      }
    }
    expect(totals.get("gentleCalls")).toBeGreaterThan(1_000);
    expect([...totals].filter(([name, count]) => count === 0 && !rare.has(name))).toEqual([]);
  });

  it("repeats a seed exactly", () => {
    expect(runSeed(firstServiceSeed).traceHash).toBe(runSeed(firstServiceSeed).traceHash);
  });
});
