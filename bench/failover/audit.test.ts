import { expect, test } from "vitest";
import { findRestarted } from "./audit.ts";

/** `attempts` are those that user code saw start, and `states` are the cluster's record from attempt 1 on. */
function restarted(attempts: readonly number[], states: readonly string[]): Promise<string[]> {
  const starts = attempts.map((attempt) => ({ task: "j/0", attempt, at: 0 }));
  const recorded = states.map((state, i) => ({ attempt: i + 1, state }));
  const attemptsOf = async () => recorded;
  return findRestarted(starts, { excused: new Set(), deathsFrom: Infinity, attemptsOf });
}

test("a task that was recalled before it started is not restarted", async () => {
  expect(await restarted([3], ["given_back", "given_back", "succeeded"])).toEqual([]);
});

test("a task that started twice is restarted, whatever the cluster has recorded", async () => {
  expect(await restarted([1, 2], ["given_back", "succeeded"])).toEqual(["j/0 started 2 times"]);
  expect(await restarted([1, 1], ["succeeded"])).toEqual(["j/0 started 2 times"]);
});

test("a task is restarted if the cluster gave up an attempt on a live worker", async () => {
  const found = await restarted([3], ["given_back", "lost", "succeeded"]);
  expect(found).toEqual(["j/0 started as attempt 3, after: given_back, lost"]);
});

test("an attempt number that the cluster cannot explain counts as a restart", async () => {
  expect(await restarted([2], [])).toEqual([
    "j/0 started as attempt 2, after: no recorded attempt",
  ]);
});
