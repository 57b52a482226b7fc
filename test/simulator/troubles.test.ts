// A few seeds in which the masters watch for troubles, while leaders change and appends are lost.

import { expect, it } from "vitest";
import { failureText, runSeed } from "./run.ts";
import { firstTroubleSeed } from "./troubles.ts";

it("the simulator finds nothing wrong with troubles, also with those that outlive their leader", () => {
  const results = [3, 4, 23].map((n) => runSeed(firstTroubleSeed + n));
  for (const result of results) if (result.failure) throw new Error(failureText(result));
  expect(results.filter(({ troubles }) => troubles["continued"])).not.toEqual([]);
});
