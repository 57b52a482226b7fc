// The seeds that once failed, other than those of the gate. The generator has changed since, so they now play other histories.

import { beforeAll, describe, expect, test } from "vitest";
import type { SeedResult } from "./report.ts";
import { failuresIn, runSeeds } from "./run.ts";

test("payments and seats are right in the seeds that once failed", async () => {
  const seeds = [326, 900_759, 900_801, 900_805, 17_593_218, 17_594_555, 17_594_609];
  // The oracle was wrong in these.
  seeds.push(960_072, 960_668, 960_685, 960_763, 971_358, 980_082, 1_200_974, 1_201_717, 1_201_727);
  expect(failuresIn(await runSeeds(seeds))).toEqual([]);
});

// A known fault. The leader gives equal submits their children in the order of arrival, which can differ in a replay.
describe("a workflow that submits two equal children at once", () => {
  let faults: SeedResult["faults"] = [];
  beforeAll(async () => {
    faults = (await runSeeds([27_011_324])).flatMap((result) => result.faults);
  });

  test("runs each once, but swaps their results", () => {
    expect(faults.map(({ kind }) => kind)).toEqual(["outcome changed"]);
  });

  test.fails("gets the same child from each call in a replay", () => {
    expect(faults).toEqual([]);
  });
});
