// A short run of the faults that never heal. The sweep has fresh seeds, and shows that they find the faults of 0.9.0.

import { beforeAll, expect, test } from "vitest";
import type { SeedResult } from "../report.ts";
import { failuresIn, runSeeds, seedsFrom } from "../run.ts";

/** A connection closes in the middle of a request's body, which the master logged as its own error. */
const cutDuringUpload = 61_736_951_907;
/** An undo ignores its timeout, and so fails only after the fault is removed. */
const undoFailsLate = 230_164_650_766;

let results: SeedResult[] = [];

beforeAll(async () => {
  results = await runSeeds([...seedsFrom(1, 40), cutDuringUpload, undoFailsLate, 1], {
    liveness: true,
  });
});

test("work never stops in silence, and no stall is reported early", () => {
  expect(failuresIn(results)).toEqual([]);
});

test.each([
  "hung handler: reported",
  "cycle of waits: reported",
  "idle worker: reported",
  "partition",
  "unusable journal",
  "patient",
])("the seeds include the situation %j", (wanted) => {
  const situations = results.flatMap((result) => result.situations);
  expect(situations).toContainEqual(expect.stringContaining(wanted));
});

test("a seed has the same trace, whichever seeds ran before it", () => {
  expect(results.at(-1)).toEqual(results[0]);
});
