// Seeds in which a fault never heals, while leaders change and workers crash.

import { expect, it } from "vitest";
import { failureText, runSeed } from "../run.ts";
import { seedRange } from "../situations.ts";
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
