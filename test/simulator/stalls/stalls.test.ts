// Seeds in which a fault never heals, while leaders change and workers crash.

import { expect, it, onTestFinished } from "vitest";
import { applyLimits } from "../knobs.ts";
import { failureText, runSeed } from "../run.ts";
import { seedRange } from "../situations.ts";
import { World } from "../world.ts";
import { firstStallSeed } from "./stalls.ts";

it("every kind of lasting fault is reported, until it is removed", () => {
  const results = seedRange(firstStallSeed, 20).map((seed) => runSeed(seed));
  for (const result of results) if (result.failure) throw new Error(failureText(result));
  expect(results.flatMap(({ stalls }) => Object.keys(stalls))).toEqual(
    expect.arrayContaining([
      "hung task: reported",
      "hung task: paged",
      "idle worker: reported",
      "one-way partition: reported",
    ]),
  );
});

it("the oracle forgets the work that a restore erases, and knows what begins afterward", () => {
  const world = new World(1);
  const { checker } = world;
  onTestFinished(applyLimits(world.knobs.limits));
  const restoreEmptyCopy = checker.copy();
  restoreEmptyCopy();
  world.run();
  expect(checker.hasBegun(1, 0, 1)).toBe(true);

  restoreEmptyCopy();
  expect(checker.hasBegun(1, 0, 1)).toBe(false);
  expect(checker.history).toMatchObject({
    assignedAt: new Map(),
    succeededAt: new Map(),
    longestRunMs: 0,
  });
});
