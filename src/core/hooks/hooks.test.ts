import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons, sharingLabel } from "../../protocol/model.ts";
import { hooksQueue, webhookTask } from "../../protocol/model/hooks.ts";
import { apply } from "../apply.ts";
import { appWorker, manifestOf } from "../apps/apps.fixture.ts";
import { lines, plainSpec, masterWithRoom } from "../cluster.fixture.ts";
import { digestOf } from "../digest.ts";
import { explain } from "../explain/explain.ts";
import { FlowCluster } from "../flows/flows.fixture.ts";
import { present } from "../invariants.ts";
import { blockingLoss } from "../lost-commits/exposure.ts";
import { lossAt } from "../lost-commits/lost-commits.fixture.ts";
import { decide, openTurn } from "../machine.ts";
import { inputsOf } from "../parts.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import { expire } from "../timeouts.ts";
import { nextTimerAt } from "../timers.ts";
import { openBatch } from "../turn.ts";
import { isHookJob } from "./fire.ts";
import type { HookChange, HookInput, HookSettings } from "./hook.ts";

const failed = endReasons.error.code;
const webhook = { target: { kind: "webhook", url: "sealed", secret: null } } as const;
const tasks = ["refund", "note", { name: "ring", gang: true }];

class HookCluster extends FlowCluster {
  constructor() {
    super();
    const labels = { [sharingLabel.name]: sharingLabel.value };
    appWorker(this, "w1", manifestOf(tasks), { amounts: { cpu: 16_000, memory: 999_000 }, labels });
  }

  change(name: string, change: HookChange, by = "token") {
    return this.ask({ kind: "changeHook", name, change, by, anyOwner: false, key: null });
  }

  set(name: string, more: Partial<HookSettings> = {}) {
    const target = { kind: "task", task: "refund" } as const;
    const settings = { on: ["job.failed"], tasks: [], target, by: "token", ...more } as const;
    return this.change(name, { kind: "set", settings }, settings.by);
  }

  fail(task = "order"): Job {
    const job = this.submit({ spec: { task } });
    this.end(job, failed);
    return job;
  }

  alert(name: string, about: string, until: number | null = null): void {
    const alert = { name, about, level: "bad", text: "Öl 🔥", hint: null, since: 5 } as const;
    this.ask({ kind: "setAlert", alert, until });
  }

  jobsOf(hook: string): Job[] {
    return [...this.state.jobs.values()].filter(({ labels }) => labels.includes(`"${hook}"`));
  }

  /** Another master loads a snapshot, and leads. */
  failOver(): void {
    const before = digestOf(this.state);
    this.state = decodeState(structuredClone(encodeState(this.state)));
    expect(digestOf(this.state)).toBe(before);
  }
}

function inputOf(job: Job | undefined): HookInput {
  return JSON.parse(Buffer.from(inputsOf(present(job, "the job"), 0) ?? []).toString());
}

function named(jobs: readonly Job[]): string[] {
  return jobs.flatMap((job) =>
    inputOf(job).occurrences.map((one) => ("job" in one ? one.job : "")),
  );
}

describe("a hook", () => {
  test("makes one job that names the failed job, and only for its events and tasks", () => {
    const cluster = new HookCluster();
    cluster.set("refund", { tasks: ["order"] });
    cluster.set("all", { on: ["job.succeeded", "job.cancelled"] });
    const [good, dropped] = [cluster.submit(), cluster.submit()];
    cluster.end(good);
    cluster.cancel(dropped);
    cluster.fail("mail");
    const order = cluster.fail();
    cluster.wait(1_000);
    expect(named(cluster.jobsOf("refund"))).toEqual([order.id]);
    expect(named(cluster.jobsOf("all"))).toEqual([good.id, dropped.id]);
    const [job] = cluster.jobsOf("refund");
    expect(job?.spec).toMatchObject({ task: "refund", queue: "hooks", code: { kind: "app" } });
    expect(job?.id).toMatch(/^[0-9a-f]{16}$/);
  });

  test("that becomes a webhook does not pass on the seeds of its waiting occurrences", () => {
    const cluster = new HookCluster();
    cluster.set("a");
    cluster.change("a", { kind: "paused", reason: "" });
    const job = cluster.submit({ spec: { origin: { seed: "row", isCause: true } } });
    cluster.end(job, failed);
    cluster.set("a", webhook);
    cluster.change("a", { kind: "resumed" });
    cluster.wait(1_000);
    const [occurrence] = inputOf(cluster.jobsOf("a")[0]).occurrences;
    expect(occurrence).toMatchObject({ job: job.id });
    expect(occurrence).not.toHaveProperty("cause");
  });

  test("tries a webhook webhookAttempts times, within one to two hours", () => {
    const cluster = new HookCluster();
    cluster.set("chat", webhook);
    cluster.fail();
    cluster.wait(1_000);
    const job = present(cluster.jobsOf("chat")[0], "the webhook's job");
    let minutes = 0;
    for (let attempt = 1; attempt < limits.webhookAttempts; attempt++) {
      cluster.end(job, failed);
      expect(cluster.letters(job)).toBe("b");
      for (; cluster.letters(job) === "b"; minutes += 0.25) cluster.wait(15_000);
    }
    cluster.end(job, failed);
    expect(cluster.letters(job)).toBe("F");
    expect(minutes).toBeGreaterThan(60);
    expect(minutes).toBeLessThan(125);
  });

  test("is not fired by a failure that will be retried", () => {
    const cluster = new HookCluster();
    cluster.set("refund");
    const job = cluster.submit({ spec: { retry: { ...plainSpec.retry, attempts: 2 } } });
    cluster.end(job, endReasons.crashed.code);
    cluster.wait(60_000);
    expect(cluster.jobsOf("refund")).toEqual([]);
    cluster.end(job, endReasons.runTimeout.code);
    expect(named(cluster.jobsOf("refund"))).toEqual([job.id]);
  });

  test("makes 10,000 jobs for 10,000 failures and a webhook two, though the leader changes", () => {
    const cluster = new HookCluster();
    cluster.set("refund");
    cluster.set("chat", webhook);
    const ids = [cluster.fail().id];
    // These fail in their queue, without a turn in between.
    const burst = openTurn(cluster.state, 1, cluster.time, 1_700_000_001_000);
    const needs = { ...plainSpec.needs, amounts: { gpu: 1_000 } };
    const spec = { ...plainSpec, needs, timeouts: { ...plainSpec.timeouts, queuedMs: 10 } };
    const rest = { open: false, key: null, archived: new Map(), strictQueues: false };
    while (ids.length < 10_000) {
      const id = `f${ids.length.toString(16).padStart(15, "0")}`;
      ids.push(id);
      decide(burst, { kind: "submit", id, spec, parts: [lines(1)], ...rest });
    }
    const fired: string[] = [];
    for (let [turns, more] = [0, true]; more; turns++) {
      const turn = openTurn(cluster.state, 1, (cluster.time += 20), 1_700_000_002_000);
      more = expire(turn);
      const jobs = turn.entries.flatMap((one) => (one.kind === "hookFired" ? one.jobs : []));
      expect(jobs.length).toBeLessThanOrEqual(limits.hookJobsAtOnce);
      fired.push(...jobs);
      if (turns === 3) cluster.failOver();
    }
    expect(new Set(fired).size).toBe(9_999);
    expect(named(cluster.jobsOf("refund")).toSorted()).toEqual(ids.toSorted());
    expect(cluster.jobsOf("chat")).toHaveLength(1);
    cluster.wait(limits.webhookQuietMs);
    const running = cluster.jobsOf("refund").filter((job) => cluster.letters(job) === "a");
    expect(running).toHaveLength(limits.hookRunningMax);
    const calls = cluster.jobsOf("chat").map(inputOf);
    expect(calls.map(({ counts }) => counts?.["job.failed"])).toEqual([1, 9_999]);
    expect(calls.map(({ occurrences }) => occurrences.length)).toEqual([1, 10]);
  });

  test("leaves the same state on a master that only applies its entries", () => {
    const cluster = new HookCluster();
    cluster.set("refund");
    cluster.set("chat", webhook);
    const job = cluster.submit();
    const standby = decodeState(structuredClone(encodeState(cluster.state)));
    cluster.end(job, failed);
    openBatch(standby, cluster.state);
    for (const entry of cluster.entries) apply(standby, entry, []);
    expect(standby.hooks.get("chat")).toMatchObject({ jobs: 1, waiting: [] });
    expect(digestOf(standby)).toBe(digestOf(cluster.state));
  });

  test("keeps what happens during a pause, also when the job has retired", () => {
    const cluster = new HookCluster();
    cluster.set("refund");
    cluster.change("refund", { kind: "paused", reason: "" });
    const { id } = cluster.fail();
    cluster.set("refund", { tasks: ["order"] });
    cluster.wait(limits.finishedMs + 1);
    cluster.failOver();
    expect([...cluster.state.jobs.keys()]).toEqual([]);
    cluster.change("refund", { kind: "resumed" });
    expect(named(cluster.jobsOf("refund"))).toEqual([id]);
  });

  test("gives back the memory of what waited when it is removed", () => {
    const cluster = new HookCluster();
    cluster.set("refund", { on: ["trouble.began"] });
    cluster.change("refund", { kind: "paused", reason: "" });
    const before = cluster.state.bytes;
    cluster.alert("NoWorker", "");
    expect(cluster.state.bytes).toBeGreaterThan(before);
    cluster.change("refund", { kind: "removed" });
    expect(cluster.state.bytes).toBe(before);
    expect(encodeState(cluster.state)).not.toHaveProperty("hooks");
  });

  test("drops no occurrence, however many wait", () => {
    const cluster = new HookCluster();
    cluster.set("refund");
    cluster.change("refund", { kind: "paused", reason: "" });
    cluster.fail();
    const { waiting, more } = present(cluster.state.hooks.get("refund"), "the hook");
    while (waiting.length < 100_000) waiting.push(present(waiting[0], "the first"));
    cluster.fail();
    expect([waiting.length, more]).toEqual([100_001, {}]);
  });

  test("waits while its job is refused, says so once, and then loses nothing", () => {
    const cluster = new HookCluster();
    cluster.set("refund");
    const job = cluster.submit();
    cluster.memory = [masterWithRoom(1)];
    const notes = () => cluster.effects.filter((one) => one.kind === "note");
    cluster.end(job, failed);
    expect(notes()).toMatchObject([{ note: { about: "hook.refused" } }]);
    cluster.wait(limits.hookRetryMs);
    expect(notes()).toEqual([]);
    cluster.memory = [];
    cluster.wait(limits.hookRetryMs);
    expect(named(cluster.jobsOf("refund"))).toEqual([job.id]);
    expect(cluster.state.hooks.get("refund")?.refused).toBeNull();
  });

  test("that is paused holds back other jobs once its occurrences have filled the memory", () => {
    const cluster = new HookCluster();
    cluster.set("refund");
    cluster.change("refund", { kind: "paused", reason: "" });
    cluster.fail();
    const { waiting } = present(cluster.state.hooks.get("refund"), "the hook");
    while (waiting.length < limits.hookWaitingMax) waiting.push(present(waiting[0], "one"));
    cluster.setQueue({}, true, "later");
    const job = cluster.submit({ spec: { queue: "later" } });
    cluster.memory = [masterWithRoom(1)];
    cluster.setQueue({}, false, "later");
    expect(cluster.letters(job)).toBe("r");
    expect(cluster.trySubmit()).toMatchObject({ hint: expect.stringContaining("Hook refund") });
  });

  test("that has no room for its jobs holds back other jobs before it outgrows the memory", () => {
    const cluster = new HookCluster();
    cluster.set("refund");
    cluster.setQueue({}, true, "later");
    const [first, second] = [cluster.submit(), cluster.submit({ spec: { queue: "later" } })];
    cluster.memory = [masterWithRoom(1)];
    cluster.end(first, failed);
    const { waiting } = present(cluster.state.hooks.get("refund"), "the hook");
    while (waiting.length < limits.hookWaitingMax) waiting.push(present(waiting[0], "one"));
    cluster.setQueue({}, false, "later");
    expect(cluster.letters(second)).toBe("r");
    waiting.length = 1;
    cluster.wait(limits.hookRetryMs);
    expect(cluster.letters(second)).toBe("a");
  });

  test("makes no job while its owner has no token", () => {
    const cluster = new HookCluster();
    cluster.set("refund", { by: "ana" });
    cluster.fail();
    expect(cluster.jobsOf("refund")).toEqual([]);
    expect(cluster.state.hooks.get("refund")?.refused).toContain("Its owner, ana,");
  });
});

test("a hook's job is told from the descendants that version 0.7.0 stored under the hook's name", () => {
  const cluster = new HookCluster();
  cluster.set("refund");
  cluster.fail();
  const fired = present(cluster.jobsOf("refund")[0], "the hook's job");
  const child = cluster.child(fired, { waits: false });
  const detached = cluster.child(fired, { waits: false, outlive: true });
  const stored = [child, detached].map((job) => ({
    ...job,
    spec: { ...job.spec, hook: "refund" },
  }));
  const enqueued = { ...fired, callerId: "7" };
  expect([fired, ...stored, enqueued].map(isHookJob)).toEqual([true, false, false, false]);
});

describe("no hook is fired by", () => {
  test("a hook's job, its child, its detached job, or what its task token submits otherwise", () => {
    const cluster = new HookCluster();
    cluster.set("refund", { on: ["job.failed", "job.succeeded"] });
    cluster.fail();
    const job = present(cluster.jobsOf("refund")[0], "the hook's job");
    const child = cluster.child(job, { waits: false });
    const detached = cluster.child(job, { waits: false, outlive: true });
    const rest = { open: false, key: null, archived: new Map(), strictQueues: false };
    const actor = { name: "token", taskToken: { job: job.number } };
    const id = "e".repeat(16);
    cluster.ask({ kind: "submit", id, spec: plainSpec, parts: [lines(1)], ...rest, actor });
    const other = cluster.job(cluster.state.jobNumbers.get(id) ?? 0);
    cluster.end(job);
    for (const one of [child, detached, other]) cluster.end(one, failed);
    expect([child, detached, other].map(({ ended }) => ended)).toEqual(Array(3).fill("failed"));
    expect(cluster.state.hooks.get("refund")).toMatchObject({ jobs: 1, waiting: [], failures: 0 });
  });

  test("a hook's job that fails, which the hook counts", () => {
    const cluster = new HookCluster();
    cluster.set("refund");
    cluster.fail();
    cluster.end(present(cluster.jobsOf("refund")[0], "the hook's job"), failed);
    expect(cluster.state.hooks.get("refund")).toMatchObject({ jobs: 1, failures: 1 });
  });

  test("an alert about a task that only hooks submit", () => {
    const cluster = new HookCluster();
    cluster.set("refund");
    cluster.set("chat", { on: ["trouble.began"], target: { kind: "task", task: "note" } });
    cluster.fail("mail");
    const job = present(cluster.jobsOf("refund")[0], "the hook's job");
    for (const task of ["bank", "mail"]) cluster.child(job, { waits: false, spec: { task } });
    for (const task of ["refund", "note", "bank", "mail"]) cluster.alert("TaskFailing", task);
    expect(cluster.jobsOf("chat").map(inputOf)).toMatchObject([
      { occurrences: [{ type: "trouble.began", trouble: { about: "mail", text: "Öl 🔥" } }] },
    ]);
  });

  test.each([
    [9, 0],
    [8, 1],
  ])("a failed undo of such a task, unless 0.8.0 may replay it (level %i)", (level, calls) => {
    const cluster = new HookCluster();
    cluster.state.featureLevel = level;
    cluster.set("chat", { on: ["trouble.began"], target: { kind: "task", task: "note" } });
    cluster.alert("UndoFailed", "note");
    expect(cluster.jobsOf("chat")).toHaveLength(calls);
  });

  test("a deleted child whose sweep comes some turns after its parent's", () => {
    const cluster = new HookCluster();
    const parent = cluster.submit();
    const child = cluster.child(parent, { waits: false });
    cluster.set("refund", { on: ["job.cancelled"] });
    /** A turn that has already ended this many tasks, as in a large deletion. */
    const busyTurn = (swept: number) => ({
      ...openTurn(cluster.state, 1, cluster.time, cluster.time),
      swept,
    });
    const jobs = [parent, child];
    const among = new Set(jobs.map(({ number }) => number));
    const request = { kind: "deleteJobs", step: "remove", jobs, among, asked: 0 } as const;
    decide(busyTurn(limits.sliceTasksMax - 1), request);
    const { number: worker, info } = cluster.workerOf(1);
    const returned = [{ job: parent.number, first: 0, count: 1, attempt: 1 }];
    const from = { worker, incarnation: info.incarnation, n: 1 };
    const turn = busyTurn(limits.sliceTasksMax);
    decide(turn, { kind: "report", ...from, blocks: [], returned });
    expire(turn);
    cluster.wait(1);
    cluster.end(child, failed);
    expect([child.ended, cluster.state.jobs.has(parent.number)]).toEqual(["cancelled", false]);
    expect(cluster.state.hooks.get("refund")).toMatchObject({ jobs: 1, waiting: [] });
  });

  test("a child, unless its parent has succeeded", () => {
    const cluster = new HookCluster();
    cluster.set("refund", { on: ["job.failed", "job.cancelled"] });
    const [good, bad] = [cluster.submit(), cluster.submit()];
    cluster.end(cluster.child(good), failed);
    const [soon, late] = [1, 2].map(() => cluster.child(good, { waits: false }));
    cluster.child(bad, { waits: false });
    cluster.end(good);
    cluster.end(bad, failed);
    cluster.end(present(soon, "a child"), failed);
    cluster.wait(limits.finishedMs + 1);
    expect(cluster.state.jobs.has(good.number)).toBe(true);
    cluster.end(present(late, "a child"), failed);
    expect(named(cluster.jobsOf("refund"))).toEqual([bad.id, soon?.id, late?.id]);
  });
});

describe("a webhook", () => {
  test("wakes the leader for its next call, also a new leader", () => {
    const cluster = new HookCluster();
    cluster.set("chat", { ...webhook, on: ["trouble.began", "trouble.ended"] });
    cluster.alert("NoWorker", "");
    cluster.alert("NoWorker", "", 9);
    const at = cluster.time + limits.webhookQuietMs;
    expect(nextTimerAt(cluster.state.timers)).toBe(at);
    cluster.failOver();
    expect(nextTimerAt(cluster.state.timers)).toBe(at);
  });

  test("has an alert among its examples, however many jobs have failed before", () => {
    const cluster = new HookCluster();
    cluster.set("chat", { ...webhook, on: ["job.failed", "trouble.began"] });
    for (let i = 0; i < 13; i++) cluster.fail();
    cluster.alert("TaskFailing", "order");
    cluster.wait(limits.webhookQuietMs);
    const { counts, occurrences } = inputOf(cluster.jobsOf("chat")[1]);
    expect(counts).toEqual({ "job.failed": 12, "trouble.began": 1 });
    expect([occurrences.length, occurrences.at(-1)?.type]).toEqual([10, "trouble.began"]);
  });

  test("runs while other tasks have all cpus", () => {
    const cluster = new HookCluster();
    cluster.set("chat", { ...webhook, on: ["trouble.began"] });
    cluster.submit({ tasks: 100 });
    cluster.wait(600_000);
    cluster.alert("NoGateway", "");
    expect(cluster.jobsOf("chat").map((job) => cluster.letters(job))).toEqual(["a"]);
  });

  test("does not go to a worker that lacks the hidden labels", () => {
    const cluster = new FlowCluster();
    cluster.join("old", { cpu: 1_000, memory: 999_000 });
    const settings = { on: ["job.failed"], tasks: [], by: "token", ...webhook } as const;
    const who = { by: "token", anyOwner: true, key: null };
    cluster.ask({ kind: "changeHook", name: "chat", change: { kind: "set", settings }, ...who });
    cluster.end(cluster.submit(), failed);
    const job = cluster.job(2);
    expect([job.spec.task, cluster.letters(job)]).toEqual([webhookTask, "r"]);
    expect(JSON.stringify(explain(cluster.state, job, 0, cluster.time))).toContain(
      "does not support this job",
    );
  });
});

describe("setting a hook", () => {
  test("appends nothing the second time, and changes the digest the first time", () => {
    const cluster = new HookCluster();
    cluster.set("refund");
    expect(digestOf({ ...cluster.state, hooks: new Map() })).not.toBe(digestOf(cluster.state));
    expect(cluster.set("refund")).toEqual({ ok: true, changed: false });
    expect(cluster.entries).toEqual([]);
  });

  test("is refused for an unknown task, a gang, another owner, and beyond the limit", () => {
    const cluster = new HookCluster();
    const running = (task: string) => cluster.set("a", { target: { kind: "task", task } });
    expect(running("refnud")).toMatchObject({ code: "unknown_task" });
    expect(running("ring")).toMatchObject({ code: "invalid" });
    for (let i = 0; i < limits.hooksMax; i++) cluster.set(`h${i}`);
    expect(cluster.set("more")).toMatchObject({ code: "conflict" });
    expect(cluster.set("h0", webhook)).toMatchObject({ changed: true });
    expect(cluster.set("h0", { by: "bob" })).toMatchObject({ code: "forbidden" });
    expect(cluster.change("h0", { kind: "removed" }, "bob")).toMatchObject({ code: "forbidden" });
    expect(cluster.change("more", { kind: "resumed" })).toMatchObject({ code: "not_found" });
  });

  test("is not repeated by a request that comes again", () => {
    const cluster = new FlowCluster();
    const settings = { on: ["job.failed"], tasks: [], by: "token", ...webhook } as const;
    const key = { kind: "client", client: "c", n: 1, fingerprint: "f" } as const;
    const who = { kind: "changeHook", name: "chat", by: "token", anyOwner: true } as const;
    const set = () => cluster.ask({ ...who, change: { kind: "set", settings }, key });
    set();
    // A request that comes again must not undo a later one.
    cluster.ask({ ...who, change: { kind: "removed" }, key: null });
    expect([set().ok, cluster.state.hooks.size]).toEqual([true, 0]);
  });
});

test("a loss holds back the job of a hook only if it holds back the job that has triggered it", () => {
  const cluster = new HookCluster();
  cluster.set("refunds");
  const earlier = cluster.submit({ spec: { task: "order" } });
  cluster.alert("BatchesLost", "7");
  cluster.wait(1_000);
  cluster.end(earlier, failed);
  cluster.fail();
  const fired = [...cluster.state.jobs.unpacked()].filter(({ spec }) => spec.task === "refund");
  expect(fired.map((job) => blockingLoss(cluster.state, job)?.batch)).toEqual([7, undefined]);
});

test("the jobs of a hook from before a loss are held back, unless they report an alert", () => {
  const cluster = new HookCluster();
  cluster.set("earlier");
  cluster.set("alarm", { on: ["trouble.began"], ...webhook });
  cluster.ask(lossAt(7, cluster.state.wall));
  cluster.wait(10);
  cluster.set("later");
  cluster.fail();
  const states = () =>
    ["earlier", "alarm", "later"].flatMap((name) =>
      cluster.jobsOf(name).map((job) => cluster.letters(job)),
    );
  expect(states()).toEqual(["r", "a", "a"]);
  cluster.ask({ kind: "acknowledgeLoss", batch: "all", queue: hooksQueue });
  expect(states()).toEqual(["a", "a", "a"]);
});
