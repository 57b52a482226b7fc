import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons, type JobSpec } from "../../protocol/model.ts";
import { heldTasksOf } from "./held.ts";
import type { Job } from "../state.ts";
import { attempts, FlowCluster } from "./flows.fixture.ts";

const error = endReasons.error.code;
const key = { kind: "client", client: "c", n: 1, fingerprint: "f" } as const;

function withWorker(cpu = 4_000) {
  const cluster = new FlowCluster();
  cluster.join("w1", { cpu });
  return cluster;
}

describe("hooks", () => {
  test("a hook starts however the other job ended, also if that was before", () => {
    const cluster = withWorker();
    const job = cluster.submit();
    const hook = { spec: { after: [{ job: job.id, mode: "all", on: "ended" } as const] } };
    const early = cluster.submit(hook);
    const strict = cluster.submit({ spec: { after: [{ job: job.id, mode: "all" }] } });
    expect(cluster.letters(early)).toBe("w");
    cluster.end(job, error);
    const late = cluster.submit(hook);
    expect([early, strict, late].map((one) => cluster.letters(one))).toEqual(["a", "C", "a"]);
  });

  test("task by task, each hook follows its own task", () => {
    const cluster = withWorker();
    const job = cluster.submit({ tasks: 2 });
    const after = [{ job: job.id, mode: "each", on: "ended" } as const];
    const hooks = cluster.submit({ tasks: 2, spec: { after } });
    cluster.end(job, error, 1);
    expect(cluster.letters(hooks)).toBe("wa");
  });
});

describe("held tasks", () => {
  const hold = { onFailure: "ask" } as const;
  const retry = (cluster: FlowCluster, job: Job, used: typeof key | null = null) =>
    cluster.ask({
      kind: "retryHeld",
      job: job.number,
      first: 0,
      count: job.tasks.count,
      key: used,
    });

  test("a task that has failed for good waits, and after a retry the rest goes on", () => {
    const cluster = withWorker();
    const job = cluster.submit({ tasks: 2, spec: { ...hold, ...attempts(2) } });
    const next = cluster.submit({ spec: { after: [{ job: job.id, mode: "all" }] } });
    cluster.end(job, 0, 0);
    cluster.end(job, error, 1);
    cluster.end(job, error, 1);
    cluster.wait(86_400_000);
    expect(cluster.why(job, 1)).toBe(
      `It failed 2 times, most recently because its code threw an error, and is held for a manual retry: skein task retry ${job.id}/1. Otherwise it fails permanently in 6 days.`,
    );
    expect(retry(cluster, job)).toEqual({ ok: true, retried: 1 });
    cluster.end(job, 0, 1);
    expect([job.ended, cluster.letters(next), heldTasksOf(job)]).toEqual([
      "succeeded",
      "a",
      undefined,
    ]);
  });

  test("a late repeat of a retry does not start the task once more", () => {
    const cluster = withWorker();
    const job = cluster.submit({ spec: hold });
    cluster.end(job, error);
    retry(cluster, job, key);
    cluster.end(job, error);
    expect([retry(cluster, job, key), heldTasksOf(job)?.tasks]).toEqual([
      { ok: true, retried: 0 },
      1,
    ]);
  });

  test("the children of a held parent are kept for its next attempt", () => {
    const cluster = withWorker();
    const parent = cluster.submit({ spec: hold });
    const child = cluster.child(parent);
    cluster.end(parent, error);
    retry(cluster, parent);
    expect([cluster.child(parent), child.ended]).toEqual([child, ""]);
  });

  test("poison is held, and a cancel ends it", () => {
    const cluster = new FlowCluster();
    const job = cluster.submit({ spec: hold });
    for (const id of ["w1", "w2", "w3"]) cluster.lose(cluster.join(id));
    expect(cluster.why(job)).toContain("workers died while running it, and is held");
    cluster.ask({ kind: "cancelTask", job: job.number, task: 0 });
    expect([job.ended, heldTasksOf(job)]).toEqual(["cancelled", undefined]);
  });

  test("without a retry, a million tasks end as they would have, a slice at a time", () => {
    const cluster = new FlowCluster();
    const timeouts = { queuedMs: 1_000, runMs: 0, silenceMs: 0 };
    const job = cluster.submit({ tasks: 1_000_000, spec: { ...hold, timeouts } });
    cluster.wait(1_000);
    expect(heldTasksOf(job)?.tasks).toBe(1_000_000);
    cluster.wait(limits.heldTaskMs - 1);
    expect(heldTasksOf(job)?.tasks).toBe(1_000_000);
    cluster.wait(1);
    const sizes = cluster.entries.map((entry) => (entry.kind === "swept" ? entry.count : 0));
    expect(Math.max(...sizes)).toBe(limits.sliceTasksMax);
    expect([job.ended, cluster.why(job, 999_999)]).toEqual([
      "failed",
      "It has finished: it waited too long in its queue.",
    ]);
  });
});

describe("unique names", () => {
  const unique = (more: Partial<JobSpec> = {}) => ({ spec: { unique: "ci/main", ...more } });

  test("a job that has begun goes on, and only the newest of the others follows it", () => {
    const cluster = withWorker();
    const [first, second, third] = [
      cluster.submit(unique()),
      cluster.submit(unique()),
      cluster.submit(unique()),
    ];
    expect(cluster.why(second)).toBe(`It was replaced by job ${third.id}.`);
    expect(cluster.why(third)).toContain(
      `${first.id} (noop) to finish, because they share a unique name`,
    );
    cluster.end(first, error);
    expect(cluster.letters(third)).toBe("a");
  });

  test("replace cancels the job that runs", () => {
    const cluster = withWorker();
    const [first, second] = [
      cluster.submit(unique()),
      cluster.submit(unique({ overlap: "replace" })),
    ];
    expect([first.ended, cluster.letters(second)]).toEqual(["cancelled", "a"]);
  });

  test("skip returns the earlier job, also to a repeat after that job has ended", () => {
    const cluster = withWorker();
    const first = cluster.submit(unique());
    const again = { ...unique({ overlap: "skip" }), key };
    const skipped = { ok: true, job: first.number, isNew: false, skipped: true };
    expect(cluster.trySubmit(again)).toEqual(skipped);
    cluster.end(first);
    expect(cluster.trySubmit(again)).toEqual(skipped);
  });

  test("the repeat of a replaced submit leaves the newer job alone", () => {
    const cluster = withWorker();
    const submit = unique({ overlap: "replace" });
    const [first, second] = [cluster.submit({ ...submit, key }), cluster.submit(submit)];
    expect([cluster.submit({ ...submit, key }), second.ended]).toEqual([first, ""]);
  });

  test("a job cannot replace the job that it needs", () => {
    const cluster = withWorker();
    const first = cluster.submit(unique({ delayMs: 500 }));
    const second = cluster.trySubmit(unique({ after: [{ job: first.id, mode: "all" }] }));
    expect([second.ok || second.code, first.ended]).toEqual(["conflict", ""]);
  });

  test("with a delay, only the last of a burst runs", () => {
    const cluster = withWorker();
    const jobs = Array.from({ length: 100 }, () => cluster.submit(unique({ delayMs: 500 })));
    cluster.wait(500);
    expect(jobs.map((job) => cluster.letters(job)).join("")).toBe(`${"C".repeat(99)}a`);
  });

  test("a submit that is refused replaces nothing, and other people's names do not count", () => {
    const cluster = withWorker();
    const first = cluster.submit(unique());
    const after = [{ job: "f".repeat(16), mode: "all" } as const];
    expect(cluster.trySubmit(unique({ overlap: "replace", after })).ok).toBe(false);
    expect(cluster.trySubmit(unique({ onFailure: "ask" }))).toMatchObject({ code: "invalid" });
    cluster.submit(unique({ overlap: "replace", by: "ana" }));
    expect(first.ended).toBe("");
  });
});
