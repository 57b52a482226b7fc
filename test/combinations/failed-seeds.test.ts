// The seeds that once failed, other than those of the gate. The generator has changed since, so they now play other histories.

import { expect, test } from "vitest";
import { failuresIn, runSeeds } from "./run.ts";

test("payments and seats are right in the seeds that once failed", async () => {
  const seeds = [326, 900_759, 900_801, 900_805, 17_593_218, 17_594_555, 17_594_609];
  // The oracle was wrong in these.
  seeds.push(960_072, 960_668, 960_685, 960_763, 971_358, 980_082, 1_200_974, 1_201_717, 1_201_727);
  expect(failuresIn(await runSeeds(seeds))).toEqual([]);
});

test("equal children that a workflow submits at once keep their results in a replay", async () => {
  expect(failuresIn(await runSeeds([27_011_324]))).toEqual([]);
});

test("a recovery skips an order whose transfer was marked as failed, although its gift was once retried by hand", async () => {
  expect(failuresIn(await runSeeds([232_713_082_086]))).toEqual([]);
});
