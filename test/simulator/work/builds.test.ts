import { expect, test } from "vitest";
import { failureText, runSeed } from "../run.ts";
import { firstBuildSeed } from "./builds.ts";

test("the simulator finds nothing wrong with builds that fail", () => {
  const results = [1, 2].map((i) => runSeed(firstBuildSeed + i));
  expect(results.filter(({ failure }) => failure).map((one) => failureText(one))).toEqual([]);
  for (const name of ["buildPauses", "afterPauses", "unbuiltJobs"]) {
    expect(
      results.some(({ work }) => work[name]),
      name,
    ).toBe(true);
  }
});
