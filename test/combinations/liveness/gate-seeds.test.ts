// A short run of the faults that never heal. The sweep has more seeds, and shows that they find the faults of past releases.

import { beforeAll, expect, test } from "vitest";
import type { SeedResult } from "../report.ts";
import { failuresIn, runSeeds, seedsFrom } from "../run.ts";

/** A connection closes in the middle of a request's body, which the master logged as its own error. */
const cutDuringUpload = 61_736_951_907;
/** Nothing joins the two masters during a partition. */
const isolatedLeader = 167;
const regressions = {
  "an undo ignores its timeout, and fails only after the fault is removed": 127,
  "an awaited job ignores its timeout": 66,
  "a parent waits for an overdue child during a restart": 345,
  "nothing waits behind an overdue attempt": 1_410,
  "an overdue undo keeps its ordered key, and is overtaken once it fails": 1_629,
  "a new leader hears an unchanged percentage": 102,
  "work depends on a job that awaits one in a backoff": 144,
  "the first attempt to end after a restart is a slow one": 347,
  "the first percentage after an election is a higher one": 520,
  "most attempts before a restart have timed out": 830_122,
  "a job with a timeout has borrowed the only place": 830_285,
  "a job logs while a new leader is recalling its history": 831_118,
  "a retry avoids its worker while the other one is full": 840_109,
  "only undos wait for the places": 860_133,
  "a task without a history repeats its percentage": 871_774,
  "a child finishes after its suspended parent has released the key": 880_660,
  "the overtaken job is enqueued seconds after the first urgent one": 890_226,
};

let results: SeedResult[] = [];

beforeAll(async () => {
  results = await runSeeds(
    [...seedsFrom(1, 40), cutDuringUpload, isolatedLeader, ...Object.values(regressions), 1],
    {
      liveness: true,
    },
  );
});

test("work never stops in silence, and no stall is reported early", () => {
  expect(failuresIn(results)).toEqual([]);
});

test.each([
  "hung handler: page",
  "with logs: page",
  "with unchanged progress: page",
  "with retries: page",
  "with renewed pauses: page",
  "with timeouts: page",
  "with cancels: page",
  "ignored abort: page",
  "cycle of waits: page",
  "idle worker: page",
  "overtaken: warning",
  "page: default bound",
  "partition",
  "unusable journal",
  "patient",
])("the seeds include the situation %j", (wanted) => {
  const situations = results.flatMap((result) => result.situations);
  expect(situations).toContainEqual(expect.stringContaining(wanted));
});

test("a leader that neither its workers nor its standby can reach is replaced, and stays so", () => {
  const isolated = results.filter(({ situations }) =>
    situations.some((one) => one.includes("nothing joins the masters")),
  );
  expect(isolated).not.toEqual([]);
  expect(failuresIn(isolated)).toEqual([]);
});

test("a seed has the same trace, whichever seeds ran before it", () => {
  expect(results.at(-1)).toEqual(results[0]);
});
