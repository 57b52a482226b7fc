// A few seeds with bursts of small jobs. Their mutants show that jobs really share lanes there.

import { expect, it } from "vitest";
import { failureText, runSeed } from "./run.ts";
import { firstStreamSeed } from "./stream.ts";

it("the simulator finds nothing wrong with bursts of small jobs", () => {
  for (let seed = firstStreamSeed; seed < firstStreamSeed + 3; seed++) {
    const result = runSeed(seed);
    if (result.failure) throw new Error(failureText(result));
    expect(result.batches).toBeGreaterThan(0);
  }
});
