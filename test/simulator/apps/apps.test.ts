// A few seeds with an app.

import { describe, expect, it } from "vitest";
import { failureText, runAnySeed } from "../run.ts";
import { firstAppSeed, firstReuseSeed, firstUndoSeed } from "./knobs.ts";

/** This seed alone meets them all. */
const first = firstAppSeed + 4;
const ofReuse = ["takenIds", "endedResends"];

describe("the simulator with an app", () => {
  it("finds nothing wrong in as many seeds as it takes to meet the situations that it counts", async () => {
    let unmet: string[] | undefined;
    let packed = 0;
    for (let seed = first; seed < first + 40 && unmet?.length !== 0; seed++) {
      const result = await runAnySeed(seed);
      if (result.failure) throw new Error(failureText(result));
      packed += result.packed;
      unmet ??= Object.keys(result.apps).filter((name) => !ofReuse.includes(name));
      unmet = unmet.filter((name) => !result.apps[name]);
    }
    expect(unmet).toEqual([]);
    expect(packed).toBeGreaterThan(0);
  });

  it.each([
    ["undos", firstUndoSeed, ["undos", "undosAfterUndos", "retriedUndos", "retriedOriginals"]],
    ["reused ids", firstReuseSeed, ofReuse],
  ])(
    "finds nothing wrong in as many seeds with %s as it takes to meet their situations",
    async (_, from, situations) => {
      let unmet = situations;
      for (let seed = from; seed < from + 40 && unmet.length > 0; seed++) {
        const result = await runAnySeed(seed);
        if (result.failure) throw new Error(failureText(result));
        unmet = unmet.filter((name) => !result.apps[name]);
      }
      expect(unmet).toEqual([]);
    },
  );

  it.each([
    [6_004_163, "a deposed leader called a live job missing"],
    [6_007_040, "a deleted job ended as suspended"],
    [6_007_049, "a deleted child outlasted its parent and fired a hook"],
  ])("finds nothing wrong in seed %i, in which %s", async (seed) => {
    const result = await runAnySeed(seed);
    expect(result.failure && failureText(result)).toBeFalsy();
  });
});
