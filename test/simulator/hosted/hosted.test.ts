// A few seeds with hosted workers.

import { describe, expect, it } from "vitest";
import { countSituations, seedRange, unmet } from "../situations.ts";
import { firstHostedSeed } from "./knobs.ts";

const seeds = [30, 5, ...seedRange(31, 40)].map((n) => firstHostedSeed + n);

describe("the simulator with hosted workers", () => {
  it("finds nothing wrong in as many seeds as it takes to meet the situations that it counts", async () => {
    expect(unmet(await countSituations(seeds, ({ hosted }) => hosted))).toEqual([]);
  });
});
