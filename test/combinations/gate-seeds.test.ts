// A short run of generated combinations. The sweep has the run that covers every pair.

import { beforeAll, expect, test } from "vitest";
import type { SeedResult } from "./report.ts";
import { failuresIn, runSeeds, seedsFrom } from "./run.ts";

const regressionSeeds = [
  // An order was retried from its start while the refund of its child had failed.
  61_786_645_015,
  // A bulk retry met a cancelled order whose worker was lost, and retried the newer orders first.
  79_973_701_349,
];

let results: SeedResult[] = [];

beforeAll(async () => {
  results = await runSeeds([...seedsFrom(1, 16), ...regressionSeeds, 1]);
});

test("payments and seats are right in the first 16 seeds and the regression seeds", () => {
  expect(failuresIn(results)).toEqual([]);
});

test("a seed has the same trace, whichever seeds ran before it", () => {
  expect(results[0]?.trace).toContainEqual(expect.stringContaining(": hold "));
  expect(results.at(-1)).toEqual(results[0]);
});
