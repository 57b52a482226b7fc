// A few seeds with hosted workers.

import { describe, expect, it } from "vitest";
import { failureText, runAnySeed } from "../run.ts";
import { firstHostedSeed } from "./knobs.ts";

/** The test stops as soon as it has met every situation. */
const seeds = [30, 5, ...Array.from({ length: 40 }, (_, i) => 31 + i)].map(
  (n) => firstHostedSeed + n,
);

describe("the simulator with hosted workers", () => {
  it("finds nothing wrong in as many seeds as it takes to meet the situations that it counts", async () => {
    let unmet: string[] | undefined;
    for (const seed of seeds) {
      if (unmet?.length === 0) break;
      const result = await runAnySeed(seed);
      if (result.failure) throw new Error(failureText(result));
      unmet = (unmet ?? Object.keys(result.hosted)).filter((name) => !result.hosted[name]);
    }
    expect(unmet).toEqual([]);
  });
});
