// Seeds in which pools and operators destroy machines and clocks jump.

import { describe, expect, it } from "vitest";
import { failureText, runSeed } from "../run.ts";
import { firstPlaceSeed } from "./knobs.ts";

describe("the simulator with the places of blobs", () => {
  it("loses nothing acknowledged in 4 seeds, or as many as it takes to meet every situation that it counts", () => {
    const totals = new Map<string, number>();
    const unmet = () => [...totals].filter(([, count]) => count === 0);
    for (let n = 0; n < 4 || (n < 20 && unmet().length > 0); n++) {
      const result = runSeed(firstPlaceSeed + n);
      if (result.failure) throw new Error(failureText(result));
      for (const [name, count] of Object.entries(result.places)) {
        totals.set(name, (totals.get(name) ?? 0) + count);
      }
    }
    expect(totals.size).toBeGreaterThan(0);
    expect(unmet()).toEqual([]);
  });
});
