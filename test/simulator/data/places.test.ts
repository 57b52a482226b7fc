// Seeds in which pools and operators destroy machines and clocks jump.

import { describe, expect, it } from "vitest";
import { failureText, runSeed } from "../run.ts";
import { firstPlaceSeed } from "./knobs.ts";

describe("the simulator with the places of blobs", () => {
  it("loses nothing acknowledged in 4 seeds, which meet every situation that it counts", () => {
    const totals = new Map<string, number>();
    for (let seed = firstPlaceSeed; seed < firstPlaceSeed + 4; seed++) {
      const result = runSeed(seed);
      if (result.failure) throw new Error(failureText(result));
      for (const [name, count] of Object.entries(result.places)) {
        totals.set(name, (totals.get(name) ?? 0) + count);
      }
    }
    expect(totals.size).toBeGreaterThan(0);
    expect([...totals].filter(([, count]) => count === 0)).toEqual([]);
  });
});
