// What the status says about work that waits for a limit on calls, or for room in a queue.

import { describe, expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { using } from "../../../core/call-limits/call-limits.fixture.ts";
import { attemptOf } from "../../../core/columns.ts";
import type { Job } from "../../../core/state.ts";
import type { LimitDeclaration } from "../../../protocol/model/call-limits.ts";
import { hangs, quick, takes, Workload, type Script } from "./workload.fixture.ts";

const paged = "warn 61, bad 601 WorkStalled";
const db = { name: "db", concurrency: 2 };
const single = { name: "db", concurrency: 1 };

/** Its task `sync` uses the limits, and `other` does not. */
function workload(...limits: LimitDeclaration[]): Workload {
  const w = new Workload();
  w.host({}, manifestOf([{ name: "sync", ...(limits.length > 0 && using(...limits)) }, "other"]));
  w.history(5);
  w.history(5, quick, "other");
  return w;
}

/** Runs the script as a step that uses the limit, and then sleeps. */
function inStep(limit: LimitDeclaration, script: Script): Script {
  return (run, w) => {
    const { job, seconds } = run;
    const call = { type: "limit", name: "call" } as const;
    if (seconds === 0) {
      w.record(job, { ...call, action: "take", uses: [{ limit }] });
      if (!w.recorded.includes("granted call")) return { end: "suspended" };
    }
    const act = script(run, w);
    if (act.end !== "succeeded") return act;
    w.record(job, { ...call, action: "release" });
    w.record(job, { type: "value", name: "call", value: "1" });
    w.record(job, { type: "sleep", name: "pause", ms: 3_600_000 });
    return { end: "suspended" };
  };
}

function pausesFor(seconds: number): Script {
  const error = { fields: { afterMs: seconds * 1_000 }, pause: { limit: "db" } };
  return () => ({ end: "retryLater", error });
}

describe("work that waits for a limit is stalled", () => {
  test("behind hung attempts, although other work of its queue succeeds", () => {
    const w = workload(db);
    const [hung] = w.many(2, hangs);
    const waiting = w.add(quick);
    w.every(3, () => w.add(quick, {}, "other"));
    expect(w.run(700)).toBe(paged);
    expect(w.alerts()).toMatchObject([{ facts: { job: hung?.id } }]);
    expect(w.watch.judge(w.state, w.time, waiting, 0)?.job.id).toBe(hung?.id);
  });

  test("in a step", () => {
    const w = workload();
    const [hung, , waiting] = w.many(3, inStep(db, hangs)) as [Job, Job, Job];
    expect(w.run(700)).toBe(paged);
    expect(w.watch.judge(w.state, w.time, waiting, 0)?.job.id).toBe(hung.id);
  });

  test("for one tenant, while the others are served", () => {
    const w = workload({ ...single, per: "tenant" });
    w.many(2, hangs, { tenant: "acme" });
    w.every(3, () => w.many(2, quick, { tenant: "zeta" }));
    expect(w.run(700)).toBe(paged);
  });

  test("while its holders keep timing out", () => {
    const w = workload(single);
    w.many(100, hangs, { timeouts: { runMs: 20_000 } });
    w.every(3, () => w.add(quick, { tenant: "none" }, "other"));
    w.run(700);
    expect(w.watch.found).toMatchObject([{ level: "bad", waitQueue: "limit" }]);
  });

  test("while the limit stays paused", () => {
    const w = workload(db);
    w.add(pausesFor(3_600));
    w.run(1);
    w.add(quick);
    expect(w.run(700)).toMatch(/^warn 6\d, bad 60\d WorkStalled$/);
    expect(w.alerts()[0]?.text).toContain('"skein limit resume db"');
  });

  test("while every call pauses the limit again", () => {
    const w = workload(db);
    w.many(50, pausesFor(45));
    expect(w.run(700)).toMatch(/bad 6\d\d WorkStalled$/);
  });

  test("behind a hung job with its concurrency key", () => {
    const w = workload({ name: "api", rate: { count: 1, perMs: 5_000 } });
    w.many(3, hangs, { concurrency: { key: "acme", limit: 1 } });
    expect(w.run(700)).toMatch(/^warn 6\d, bad 60\d WorkStalled$/);
  });
});

describe("work that waits for a limit is not stalled", () => {
  test("under a low rate", () => {
    const w = workload();
    w.many(3, inStep({ name: "api", rate: { count: 1, perMs: 900_000 } }, quick));
    expect(w.run(1_000)).toBe("");
  });

  test.for([0, 7])("beside a hung holder, while calls of %d s succeed", (seconds) => {
    const w = workload();
    w.add(inStep(db, hangs));
    w.many(150, inStep(db, takes(seconds)));
    w.every(seconds + 1, () => w.add(inStep(db, takes(seconds))));
    expect(w.run(700)).toBe("warn 61");
    expect(w.watch.found.filter(({ blocked }) => blocked)).toEqual([]);
  });

  test("for the last in line, which has a job behind it", () => {
    const w = workload(single);
    w.many(300, takes(3));
    const last = w.add(quick);
    w.add(quick, { after: [{ job: last.id, mode: "all" }] });
    expect(w.run(700)).toBe("");
  });

  test("critically, within the timeout of its holder", () => {
    const w = workload(single);
    w.many(2, hangs, { timeouts: { runMs: 1_800_000 } });
    expect(w.run(1_000)).toBe("warn 61");
  });
});

describe("a task that waits for room", () => {
  /** It holds a key for which another job waits. */
  function feeding(script: Script, settings: Parameters<Workload["setQueue"]>[0] = {}) {
    const w = workload();
    w.setQueue(settings, false, "mail");
    const backlog = w.many(20, script, { queue: "mail" });
    w.run(1);
    w.setQueue({ queuedMax: 1 }, false, "mail");
    const [sender] = w.many(2, hangs, { concurrency: { key: "acme", limit: 1 } }, "other") as [Job];
    const job = { spec: { task: "send", queue: "mail" }, outlive: true, waits: false };
    const attempts = [{ job: sender.number, task: 0, attempt: attemptOf(sender.tasks, 0) }];
    w.ask({ kind: "roomWaits", worker: 1, attempts });
    w.every(5, () => expect(w.tryChild(sender, job)).toMatchObject({ code: "queue_full" }));
    return { w, backlog, sender };
  }

  test("is not stalled while a rate paces the backlog", () => {
    const { w } = feeding(quick, { rate: { count: 1, perMs: 180_000 } });
    expect(w.run(700)).toBe("");
  });

  test("blames the job that blocks the backlog", () => {
    const { w, backlog, sender } = feeding(hangs);
    expect(w.run(700)).toMatch(/bad \d+ WorkStalled$/);
    expect(w.watch.judge(w.state, w.time, sender, 0)?.job.id).toBe(backlog[0]?.id);
  });
});
