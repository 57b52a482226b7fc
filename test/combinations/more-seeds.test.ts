// Enough seeds to cover every pair, and the proof that they find the faults of an earlier release.

import { expect, test } from "vitest";
import { installRelease } from "../released/releases.ts";
import { addedAfter090, countPairs } from "./pairs.ts";
import type { FaultKind } from "./report.ts";
import { failuresIn, runSeeds, seedsFrom } from "./run.ts";

test("every operation hits a job with every feature, and payments and seats stay right", async () => {
  // The last one cancels a failed job with a debounce, which the others miss.
  const results = await runSeeds([...seedsFrom(1, 400), 549]);
  expect(failuresIn(results)).toEqual([]);
  expect([...countPairs(results)].filter(([, seeds]) => seeds === 0)).toEqual([]);
});

test("the same seeds find the wrong results of 0.8.0", async () => {
  using release = installRelease("0.8.0");
  const results = await runSeeds(seedsFrom(1, 200), {
    build: release.folder,
    without: ["orderedKey", "newOptions", ...addedAfter090],
  });
  const found = new Set(results.flatMap(({ faults }) => faults.map(({ kind }) => kind)));
  expect(found).toEqual(
    new Set<FaultKind>([
      "partial answer",
      "refunded twice",
      "shipped unpaid",
      "refund missing",
      "seat lost",
      "work missing",
      "billed twice",
      "stale update",
      "retried out of order",
      "cancel ignored",
      "undo stopped",
    ]),
  );
});
