import { beforeEach, describe, expect, test } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import { unlimitedAttempts } from "../../protocol/model/unlimited-attempts.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons, type JobSpec } from "../../protocol/model.ts";
import { appWorker, enqueue, manifestOf } from "../apps/apps.fixture.ts";
import { attemptOf, workerOf } from "../columns.ts";
import { ordered, SettlingCluster } from "../settling/settling.fixture.ts";
import type { Job } from "../state.ts";
import { stepsOf } from "../steps/steps.ts";
import { setFailures } from "../tasks.ts";
import { overdueUndos } from "./failing.ts";
import { undoable } from "./undos.fixture.ts";

let cluster: SettlingCluster;
beforeEach(() => void (cluster = new SettlingCluster(assertState)));

/** For the tests with hundreds of attempts. */
const withoutRecounts = () => new SettlingCluster(() => {});

const minute = 60_000;
const times = (attempts: number) => ({
  attempts,
  backoffMs: 1_000,
  backoffMaxMs: minute,
  finalErrors: [],
});
const unlimited = times(unlimitedAttempts);
const call = { code: "c", after: 0 };

function undoOfFailed(more: Partial<JobSpec> = {}): Job {
  const job = cluster.submit({ spec: { ...undoable, undoRetry: unlimited, ...more } });
  cluster.end(job, endReasons.finalError.code);
  return cluster.undoOf(job);
}

/** Each failure is followed by the longest backoff. */
function failTimes(job: Job, failures: number): void {
  for (let n = 0; n < failures; n++) {
    cluster.fail(job);
    cluster.wait(minute);
  }
}

const overdue = () => overdueUndos(cluster.state, cluster.time).map(({ oldest }) => oldest.id);

test("an undo has its own attempts, and its task's by default", () => {
  const own = undoOfFailed({ retry: times(5), undoRetry: times(2) });
  const inherited = undoOfFailed({ retry: times(5), undoRetry: undefined });
  for (const undo of [own, inherited]) failTimes(undo, 2);
  expect(cluster.phases(own, inherited)).toBe("failed running");
});

test("a task is not retried under the policy of its undo", () => {
  const job = cluster.submit({ spec: { ...undoable, undoRetry: unlimited } });
  cluster.fail(job);
  expect(cluster.phases(job)).toBe("failed");
});

test("the undo of an invoked child has the child's policy, and the parent's undo waits for it", () => {
  const parent = cluster.submit({ spec: undoable });
  const child = cluster.invoked(parent, "pay", { ...undoable, undoRetry: unlimited });
  cluster.cancel(parent);
  for (const job of [parent, child]) cluster.end(job, endReasons.cancelled.code);
  failTimes(cluster.undoOf(child), 3);
  expect(cluster.undosOf(parent)).toEqual([]);
  cluster.end(cluster.undoOf(child));
  expect(cluster.phases(cluster.undoOf(parent))).toBe("running");
});

describe("an undo with unlimited attempts", () => {
  test("outlasts the most attempts that a task can have, and keeps its ordered key", () => {
    cluster = withoutRecounts();
    const undo = undoOfFailed(ordered());
    const next = cluster.submit({ spec: ordered() });
    failTimes(undo, 1_001);
    cluster.reload();
    cluster.fail(undo);
    expect(cluster.why(cluster.job(undo.number))).toMatch(/failed 1,002 times .* unlimited/);
    cluster.wait(minute);
    expect(cluster.phases(undo, next)).toBe("running blocked");
    cluster.end(undo);
    expect(cluster.phases(undo, next)).toBe("succeeded running");
  });

  test("keeps its longest backoff when its count of failures is full", () => {
    const undo = undoOfFailed();
    setFailures(cluster.state, undo, 0, 0xffff);
    failTimes(undo, 1);
    cluster.fail(undo);
    cluster.wait(minute / 2 - 1);
    expect(cluster.phases(undo)).toBe("retrying");
  });

  test("has no queue timeout, and is retried after a run timeout", () => {
    const undo = undoOfFailed({ timeouts: { queuedMs: 1_000, runMs: 1_000, silenceMs: 0 } });
    cluster.end(undo, endReasons.runTimeout.code);
    cluster.lose(1);
    cluster.wait(10 * minute);
    expect(cluster.phases(undo)).toBe("ready");
  });

  test("stays within the size limit of steps, however often a step fails", () => {
    cluster = withoutRecounts();
    const undo = undoOfFailed();
    const value = "x".repeat(16_000);
    for (let tries = 1; tries <= 300; tries++) {
      cluster.record(undo, { type: "failed", name: "refund", value, call: { ...call, tries } });
      cluster.record(undo, { type: "began", name: "b", value, call: { ...call, unusable: "x" } });
      failTimes(undo, 1);
    }
    expect(stepsOf(undo, 0)?.count).toBe(2 * limits.undoTriesRecordedMax);
    cluster.record(undo, { type: "value", name: "refund", value: "1", call });
    expect(cluster.recorded).toEqual(["value refund"]);
  });

  test("is poison only if its workers die with no ordinary failure in between", () => {
    const undo = undoOfFailed();
    let workers = 0;
    const crash = () => {
      const started = [undo.number, 0, attemptOf(undo.tasks, 0)] as const;
      cluster.lose(workerOf(undo.tasks, 0), [started]);
      cluster.join(`w${++workers}`);
      cluster.wait(minute);
    };
    for (let n = 0; n < limits.deathsTotalMax; n++) {
      crash();
      failTimes(undo, 1);
    }
    expect(cluster.phases(undo)).toBe("running");
    for (let n = 0; n < limits.deathsMax; n++) crash();
    expect(cluster.phases(undo)).toBe("failed");
  });

  test.each(["a final error", "a cancel"])("ends at %s, and its retry is unlimited", (how) => {
    const undo = undoOfFailed(ordered());
    const next = cluster.submit({ spec: ordered() });
    failTimes(undo, 20);
    if (how === "a cancel") cluster.cancel(undo);
    cluster.end(undo, endReasons.finalError.code);
    expect(cluster.phases(next)).toBe("running");
    expect(overdue()).toEqual([]);
    cluster.end(next);
    const answer = cluster.tryRetry(undo);
    const again = cluster.job(answer.ok ? answer.job : 0);
    failTimes(again, 20);
    expect(overdue()).toEqual([again.id]);
  });
});

describe("the undo of a named job", () => {
  let deploys = 0;
  const deploy = (undoRetry?: JobSpec["undoRetry"]) => {
    const task = { name: "trip", undo: true, retry: times(2), ...(undoRetry && { undoRetry }) };
    appWorker(cluster, `app${++deploys}`, manifestOf([task], `v${deploys}`));
  };
  const undoOfEnqueued = (given = {}) => {
    const job = enqueue(cluster, "trip", given);
    cluster.end(job, endReasons.finalError.code);
    return cluster.undoOf(job);
  };

  test("follows a deploy that adds or removes the policy", () => {
    deploy();
    const undo = undoOfEnqueued();
    failTimes(undo, 1);
    deploy(unlimited);
    failTimes(undo, 5);
    cluster.reload();
    expect(cluster.phases(undo)).toBe("running");
    deploy();
    cluster.fail(undo);
    expect(cluster.phases(undo)).toBe("failed");
  });

  test("is not limited by the retry option of its job's enqueue", () => {
    deploy(unlimited);
    const undo = undoOfEnqueued({ retry: { attempts: 1, backoffMs: 10 * minute } });
    failTimes(undo, 3);
    expect(cluster.phases(undo)).toBe("running");
  });
});

describe("an undo is overdue", () => {
  test("a quarter of an hour after its first failure, also in a backoff and after a reload", () => {
    const hourly = { ...unlimited, backoffMs: 60 * minute, backoffMaxMs: 60 * minute };
    const [older, undo] = [undoOfFailed(), undoOfFailed({ undoRetry: hourly })];
    cluster.wait(60 * minute);
    cluster.fail(undo);
    cluster.wait(minute);
    cluster.fail(older);
    cluster.reload();
    cluster.wait(limits.undoFailingMs - minute - 1);
    expect(overdue()).toEqual([]);
    cluster.wait(1);
    expect([cluster.phases(undo), overdue()]).toEqual(["retrying", [undo.id]]);
  });

  test("if it keeps asking to be retried later", () => {
    const undo = undoOfFailed();
    cluster.end(undo, endReasons.retryLater.code);
    cluster.wait(limits.undoFailingMs);
    expect(overdue()).toEqual([undo.id]);
  });

  test.each(["succeeds", "finishes a step", "is suspended"])("until it %s", (how) => {
    const undo = undoOfFailed();
    failTimes(undo, 15);
    expect(overdue()).toEqual([undo.id]);
    if (how === "succeeds") cluster.end(undo);
    else if (how === "finishes a step")
      cluster.record(undo, { type: "value", name: "refund", value: "1", call });
    else {
      cluster.record(undo, { type: "sleep", name: "later", ms: 60 * minute });
      cluster.suspend(undo);
    }
    expect(cluster.state.failingUndos.size).toBe(0);
    cluster.reload();
    expect(overdue()).toEqual([]);
  });
});

describe("an undo that waits for a child", () => {
  function invoke(parent: Job, failures = 0): Job {
    const child = cluster.invoked(parent, "refund", { task: "refund", retry: times(100) });
    cluster.record(parent, { type: "child", name: "refund", value: child.id });
    failTimes(child, failures);
    cluster.suspend(parent);
    return child;
  }
  function sleep(job: Job): void {
    cluster.record(job, { type: "sleep", name: "later", ms: 60 * minute });
    cluster.suspend(job);
  }

  test.each([1, 2])("is overdue if a job %i below it keeps failing", (depth) => {
    const undo = undoOfFailed();
    const child = depth === 1 ? invoke(undo) : invoke(invoke(undo));
    cluster.reload();
    failTimes(child, 14);
    cluster.reload();
    expect(overdue()).toEqual([]);
    failTimes(child, 1);
    expect(overdue()).toEqual([undo.id]);
    cluster.end(child);
    expect(overdue()).toEqual([]);
  });

  test("stays overdue when it is suspended for the child", () => {
    const undo = undoOfFailed();
    invoke(undo, 15);
    expect(stepsOf(undo, 0)?.isSuspended).toBe(true);
    expect(overdue()).toEqual([undo.id]);
  });

  test.each(["finishes a step", "sleeps"])("is overdue until the child %s", (how) => {
    const undo = undoOfFailed();
    const child = invoke(undo);
    failTimes(child, 15);
    expect(overdue()).toEqual([undo.id]);
    if (how === "sleeps") sleep(child);
    else cluster.record(child, { type: "value", name: "call", value: "1", call });
    expect(overdue()).toEqual([]);
  });

  test("is not overdue if it sleeps after the child has failed permanently", () => {
    const undo = undoOfFailed();
    const child = invoke(undo);
    failTimes(child, 15);
    cluster.end(child, endReasons.finalError.code);
    sleep(undo);
    expect(overdue()).toEqual([]);
  });

  test("stays overdue if its own attempts keep failing after a child has succeeded", () => {
    const undo = undoOfFailed();
    failTimes(undo, 15);
    cluster.end(cluster.child(undo));
    expect(overdue()).toEqual([undo.id]);
  });

  test("stores nothing about the child's failures below level 10", () => {
    cluster.state.featureLevel = 9;
    failTimes(invoke(undoOfFailed({ undoRetry: undefined })), 15);
    expect(cluster.state.failingUndos.size).toBe(0);
  });
});
