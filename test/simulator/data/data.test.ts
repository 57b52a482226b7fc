// Seeds with blobs.

import { describe, expect, it } from "vitest";
import { failureText, runSeed } from "../run.ts";
import { firstDataSeed } from "./knobs.ts";

describe("the simulator with blobs", () => {
  it("finds nothing wrong in 24 seeds, which meet every situation that it counts", () => {
    const totals = new Map<string, number>();
    for (let seed = firstDataSeed; seed < firstDataSeed + 24; seed++) {
      const result = runSeed(seed);
      if (result.failure) throw new Error(failureText(result));
      for (const [name, count] of Object.entries(result.blobs)) {
        totals.set(name, (totals.get(name) ?? 0) + count);
      }
    }
    expect(totals.get("outcomes")).toBeGreaterThan(500);
    expect([...totals].filter(([, count]) => count === 0)).toEqual([]);
  });

  it("repeats a seed exactly", () => {
    expect(runSeed(firstDataSeed).traceHash).toBe(runSeed(firstDataSeed).traceHash);
  });
});
