// A few seeds in which the masters watch for alerts, while leaders change and appends are lost.

import { expect, it } from "vitest";
import { failureText, runSeed } from "./run.ts";
import { firstAlertSeed } from "./alerts.ts";

it("the simulator finds nothing wrong with alerts, also with those that outlive their leader", () => {
  const results = [3, 4, 23].map((n) => runSeed(firstAlertSeed + n));
  for (const result of results) if (result.failure) throw new Error(failureText(result));
  expect(results.filter(({ alerts }) => alerts["continued"])).not.toEqual([]);
});
