// The seeds with flows, rates, gangs and schedules.

import { describe, expect, it } from "vitest";
import { countSituations, seedRange, unmet } from "../situations.ts";
import { firstWorkSeed } from "./knobs.ts";

const seeds = seedRange(firstWorkSeed + 3, 37);

describe("the simulator with flows, rates, gangs and schedules", () => {
  it("finds nothing wrong in 37 more seeds, which meet the situations that it counts", async () => {
    const totals = await countSituations(seeds, ({ work }) => work, seeds.length);
    expect(unmet(totals)).toEqual([]);
    expect(totals.get("children")).toBeGreaterThan(500);
  });
});
