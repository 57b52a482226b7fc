import { expect, test } from "vitest";
import { failureText, runSeed } from "../run.ts";
import { firstMemorySeed } from "./memory.ts";

test("the simulator finds nothing wrong with jobs whose memory is raised", () => {
  let unmet = ["outOfMemory", "ranWithMore", "overTheLimit"];
  for (let seed = firstMemorySeed; seed < firstMemorySeed + 3; seed++) {
    const result = runSeed(seed);
    if (result.failure) expect.fail(failureText(result));
    unmet = unmet.filter((name) => !result.work[name]);
  }
  expect(unmet).toEqual([]);
});
