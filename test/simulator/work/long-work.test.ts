// The seeds with flows, rates, gangs and schedules.

import { describe, expect, it } from "vitest";
import { repeats } from "../../tools/run-mode.ts";
import { countSituations, seedRange, unmet } from "../situations.ts";
import { firstWorkSeed } from "./knobs.ts";

const seeds = seedRange(firstWorkSeed + 3, 37);

describe("the simulator with flows, rates, gangs and schedules", () => {
  it("finds nothing wrong in as many seeds as it takes to meet the situations that it counts", async () => {
    const seedsMin = repeats({ always: 14, release: seeds.length });
    const totals = await countSituations(seeds, ({ work }) => work, seedsMin);
    expect(unmet(totals)).toEqual([]);
    expect(totals.get("children")).toBeGreaterThan(repeats({ always: 150, release: 500 }));
  });
});
