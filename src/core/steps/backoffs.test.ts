import { describe, expect, test } from "vitest";
import { endReasons, type StepRetry } from "../../protocol/model.ts";
import { encodeOutcomes } from "../../protocol/outcome-block.ts";
import { attemptOf, workerOf } from "../columns.ts";
import { attempts } from "../flows/flows.fixture.ts";
import { stepBackoffsOf } from "./backoffs.ts";
import { StepCluster } from "./steps.fixture.ts";

const { code } = endReasons.error;

function running(taskAttempts: number, backoffMs = 0) {
  const cluster = new StepCluster();
  cluster.join("w", { cpu: 1_000 });
  const retry = { ...attempts(taskAttempts).retry, backoffMs, backoffMaxMs: backoffMs };
  const job = cluster.submit({ spec: { retry } });
  /** Fails the attempt, and returns the delay before the next one. */
  const end = (stepRetry?: StepRetry) => {
    const error = { stepRetry, name: "Error", message: "no" };
    const value = Uint8Array.from(JSON.stringify(error), (letter) => letter.charCodeAt(0));
    const item = { task: 0, attempt: attemptOf(job.tasks, 0), code, micros: 1, logBytes: 0, value };
    const { number: worker, info, reports } = cluster.workerOf(workerOf(job.tasks, 0));
    const from = { worker, incarnation: info.incarnation, n: reports + 1 };
    const blocks = [{ job: job.number, bytes: encodeOutcomes([item]) }];
    cluster.ask({ kind: "report", ...from, blocks, returned: [] });
    const entry = cluster.entries.find((one) => one.kind === "attemptFailed");
    return entry && entry.until - cluster.state.time;
  };
  /** Fails a try of a step with 9 attempts, and waits for the next attempt. */
  const fail = (tries: number, backoff: StepRetry["backoff"], taskTries = 0) => {
    const call = { code: "v1", after: 0, tries, attempts: 9 };
    cluster.record(job, { type: "failed", name: "a", value: "{}", call });
    const delayMs = end({ step: "a", tries, backoff, taskTries });
    cluster.wait(delayMs ?? 0);
    return delayMs;
  };
  return { cluster, job, end, fail };
}

test("a step's own policy retries a task that has one attempt, after the delays of its list", () => {
  const { job, fail } = running(1);
  const backoff = { backoffListMs: [100, 2_000] };
  expect([1, 2, 3].map((tries) => fail(tries, backoff))).toEqual([100, 2_000, 2_000]);
  expect([job.ended, attemptOf(job.tasks, 0)]).toEqual(["", 4]);
});

test("the task's longer backoff applies if a step that uses it has failed too", () => {
  const { fail } = running(3, 2_000);
  const backoff = { backoffListMs: [100] };
  expect([fail(1, backoff), fail(2, backoff, 1)]).toEqual([100, 2_000]);
});

test("the tries of a step with its own attempts count as one failure of the task", () => {
  const { cluster, job, fail } = running(3);
  for (const tries of [1, 2, 3, 4]) fail(tries, {});
  cluster.end(job, endReasons.crashed.code);
  expect(job.ended).toBe("");
  cluster.end(job, endReasons.crashed.code);
  expect(job.ended).toBe("failed");
});

describe("a backoff that is recorded beside a wait", () => {
  const stepRetry = { step: "a", tries: 1, backoff: {}, seen: 2 };
  function racing() {
    const { cluster, job, end } = running(3, 5_000);
    cluster.record(job, { type: "wait", name: "cancel", ms: 60_000 });
    cluster.record(job, { type: "backoff", name: "a", tries: 1 });
    return { cluster, job, end };
  }

  test("lets the event wake the task, and stays open for its step", () => {
    const { cluster, job, end } = racing();
    expect(end(stepRetry)).toBeGreaterThan(4_900);
    cluster.send(job, "cancel");
    expect([attemptOf(job.tasks, 0), stepBackoffsOf(job, 0).length]).toEqual([2, 1]);
  });

  test("does not delay an event that the failing attempt has missed", () => {
    const { cluster, job, end } = racing();
    cluster.send(job, "cancel");
    expect(end(stepRetry)).toBe(0);
  });

  test("does not let the event shorten the backoff of an error outside a step", () => {
    const { cluster, job, end } = racing();
    end();
    cluster.send(job, "cancel");
    expect(attemptOf(job.tasks, 0)).toBe(1);
  });

  test("does not give the task its attempts back when it ends", () => {
    const { cluster, job, end } = racing();
    cluster.wait(end(stepRetry) ?? 0);
    expect([attemptOf(job.tasks, 0), job.tasks.run?.failures[0]]).toEqual([2, 1]);
    expect(stepBackoffsOf(job, 0)).toEqual([]);
  });
});
