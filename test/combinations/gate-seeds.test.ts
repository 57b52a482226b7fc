// A short run of generated combinations. The sweep has the run that covers every pair.

import { beforeAll, expect, test } from "vitest";
import { regressionSeeds } from "./regression-seeds.ts";
import type { SeedResult } from "./report.ts";
import { failuresIn, runSeeds, seedsFrom } from "./run.ts";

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
