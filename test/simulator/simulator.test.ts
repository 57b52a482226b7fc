// The cluster under virtual time: many seeds, each with faults of its own. `npm run sim -- --seed N --trace`
// tells the story of one.

import { describe, expect, it } from "vitest";
import { failureText, runSeed } from "./run.ts";
import { seedGroups } from "./seeds.ts";

describe("the simulator", () => {
  seedGroups(0);

  it.each([
    [140_600, "a master does not report a lost batch as durable while it rebuilds"],
    [540_111, "memory is corrupted only where another master can dispute the digest"],
    [5_040_023, "a task that kills its worker ends as poison while the other worker is reserved"],
  ])("passes seed %i: %s", (seed) => {
    const result = runSeed(seed);
    expect(result.failure && failureText(result)).toBeUndefined();
  });

  it("does the same twice for the same seed, and something else for another", () => {
    const hashes = [11, 12, 13].map((seed) => runSeed(seed).traceHash);
    expect([11, 12, 13].map((seed) => runSeed(seed).traceHash)).toEqual(hashes);
    expect(new Set(hashes).size).toBe(3);
  });
});
