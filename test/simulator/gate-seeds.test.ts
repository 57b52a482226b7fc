// The seeds that run before every merge: the first few of each workload, and those that once found a fault.

import { describe, expect, it } from "vitest";
import { expectSeedsToPass } from "./seeds.ts";
import { seedRange } from "./situations.ts";
import { firstSeeds, workloads } from "./workloads.ts";

const regressions = [
  [91, "a task was silent for an entire minute, and was rightly reported"],
  [140_600, "a rebuilding master reported a lost batch as durable"],
  [540_111, "memory was corrupted while no other master could dispute the digest"],
  [1_000_098, "a long task and a less urgent short one displaced each other on one worker"],
  [1_500_066, "the copies of a cordoned worker still counted after it had fallen silent"],
  [1_566_277, "the silence of lost attempts made a healthy one look stalled"],
  [3_919_953, "a schedule waited for the time of a leader whose clock was 49 minutes ahead"],
  [4_548_149, "the last worker was partitioned, and was removed instead of lost"],
  [5_040_023, "a task killed its worker forever while the other worker was reserved"],
  [6_004_163, "a deposed leader called a live job missing"],
  [6_007_040, "a deleted job ended as suspended"],
  [6_007_049, "a deleted child outlasted its parent and fired a hook"],
  [6_500_016, "a task whose success overtook its cancellation got no undo"],
  [6_664_247, "a retry inherited a deadline from a leader whose clock was 38 minutes ahead"],
] as const;

describe("the simulator", () => {
  it.each(workloads)("finds nothing wrong in the first seeds of %s", async (workload) => {
    await expectSeedsToPass(seedRange(firstSeeds[workload], 3));
  });

  it.each(regressions)("finds nothing wrong in seed %i, in which %s", async (seed) => {
    await expectSeedsToPass([seed]);
  });

  // If a prefetched task waits for a child before the previous task's outcome has arrived, `lend` books a custom amount
  // for both until it does. Only the leader's count is too high, because the previous task has ended.
  it("still finds an amount counted twice in seed 3934448", async () => {
    await expect(expectSeedsToPass([3_934_448])).rejects.toThrow("w1 uses 2000 license");
  });
});
