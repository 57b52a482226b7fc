// A few seeds with an app.

import { describe, expect, it } from "vitest";
import { failureText, runAnySeed } from "../run.ts";
import { firstAppSeed, firstUndoSeed } from "./knobs.ts";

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

  it("finds nothing wrong in as many seeds with undos as it takes to meet their situations", async () => {
    let unmet = ["undos", "undosAfterUndos", "retriedUndos", "retriedOriginals"];
    for (let seed = firstUndoSeed; seed < firstUndoSeed + 40 && unmet.length > 0; seed++) {
      const result = await runAnySeed(seed);
      if (result.failure) throw new Error(failureText(result));
      unmet = unmet.filter((name) => !result.apps[name]);
    }
    expect(unmet).toEqual([]);
  });

  it.each([
    [6_004_163, "a deposed leader called a live job missing"],
    [6_007_040, "a deleted job ended as suspended"],
    [6_007_049, "a deleted child outlasted its parent and fired a hook"],
  ])("finds nothing wrong in seed %i, in which %s", async (seed) => {
    const result = await runAnySeed(seed);
    expect(result.failure && failureText(result)).toBeFalsy();
  });
});
