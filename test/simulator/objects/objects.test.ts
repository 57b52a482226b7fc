// A few seeds with a store.

import { describe, expect, it } from "vitest";
import { failureText, runSeed } from "../run.ts";
import { firstObjectSeed } from "./knobs.ts";

describe("the simulator with a store", () => {
  it("finds nothing wrong in ten seeds, which meet every situation that it counts", () => {
    const results = Array.from({ length: 10 }, (_, i) => runSeed(firstObjectSeed + i));
    for (const result of results) if (result.failure) throw new Error(failureText(result));
    const met = results.flatMap(({ objects }) =>
      Object.keys(objects).filter((name) => objects[name]),
    );
    expect(new Set(met)).toEqual(new Set(["names", ...Object.keys(results[0]?.objects ?? {})]));
  });
});
