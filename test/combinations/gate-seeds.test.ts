// A short run of generated combinations. The sweep has the run that covers every pair.

import { beforeAll, expect, test } from "vitest";
import { regressionSeeds } from "./regression-seeds.ts";
import type { SeedResult } from "./report.ts";
import { failuresIn, runSeeds } from "./run.ts";

let results: SeedResult[] = [];

beforeAll(async () => {
  results = await runSeeds([1, ...regressionSeeds]);
});

test("payments and seats are right in the recorded seeds", () => {
  expect(failuresIn(results)).toEqual([]);
});

test("a step counts its failed try in runTask too, although a sibling has deferred that attempt", async () => {
  expect(failuresIn(await runSeeds([10], { parity: true }))).toEqual([]);
});

test("a seed has the same trace, whichever seeds ran before it", () => {
  expect(results[0]?.trace).toContainEqual(expect.stringContaining(": hold "));
  expect(results.findLast(({ seed }) => seed === 1)).toEqual(results[0]);
});
