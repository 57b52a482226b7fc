// A few seeds with an app.

import { describe, expect, it } from "vitest";
import { failureText, runAnySeed } from "../run.ts";
import { firstAppSeed } from "./knobs.ts";

/** This seed alone meets them all. */
const first = firstAppSeed + 4;

describe("the simulator with an app", () => {
  it("finds nothing wrong in as many seeds as it takes to meet the situations that it counts", async () => {
    let unmet: string[] | undefined;
    for (let seed = first; seed < first + 40 && unmet?.length !== 0; seed++) {
      const result = await runAnySeed(seed);
      if (result.failure) throw new Error(failureText(result));
      unmet = (unmet ?? Object.keys(result.apps)).filter((name) => !result.apps[name]);
    }
    expect(unmet).toEqual([]);
  });

  it("finds nothing wrong in the seed in which a deposed leader called a live job missing", async () => {
    const result = await runAnySeed(6_004_163);
    expect(result.failure && failureText(result)).toBeFalsy();
  });
});
