// A few seeds with hosted workers.

import { describe, expect, it } from "vitest";
import { failureText, runAnySeed } from "../run.ts";
import { firstHostedSeed } from "./knobs.ts";

/** This seed and the next two meet them all. */
const first = firstHostedSeed + 55;

describe("the simulator with hosted workers", () => {
  it("finds nothing wrong in as many seeds as it takes to meet the situations that it counts", async () => {
    let unmet: string[] | undefined;
    for (let seed = first; seed < first + 40 && unmet?.length !== 0; seed++) {
      const result = await runAnySeed(seed);
      if (result.failure) throw new Error(failureText(result));
      unmet = (unmet ?? Object.keys(result.hosted)).filter((name) => !result.hosted[name]);
    }
    expect(unmet).toEqual([]);
  });
});
