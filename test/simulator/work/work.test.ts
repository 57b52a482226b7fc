// A few seeds with flows, rates, gangs and schedules. long-work.test.ts runs more of them.

import { describe, expect, it } from "vitest";
import { failureText, runSeed } from "../run.ts";
import { firstWorkSeed } from "./knobs.ts";

describe("the simulator with flows, rates, gangs and schedules", () => {
  it("finds nothing wrong in 3 seeds, and repeats one exactly", () => {
    const results = Array.from({ length: 3 }, (_, i) => runSeed(firstWorkSeed + i));
    for (const result of results) if (result.failure) throw new Error(failureText(result));
    expect(results.filter(({ work }) => work["sleeps"])).not.toEqual([]);
    expect(runSeed(firstWorkSeed + 2).traceHash).toBe(results[2]?.traceHash);
  });
});
