import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { stepLabel } from "../../protocol/model/steps.ts";
import { appWorker, enqueue, manifestOf } from "../apps/apps.fixture.ts";
import { namedSpec } from "../apps/named-spec.ts";
import { policyOf } from "../apps/policy.ts";
import { digestOf } from "../digest.ts";
import { undoWaitText } from "../explain/undos.ts";
import { attempts } from "../flows/flows.fixture.ts";
import { labelsOf } from "../jobs/kinds.ts";
import { decide, openTurn } from "../machine.ts";
import { inputsOf } from "../parts.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import { undoable, UndoCluster } from "./undos.fixture.ts";
import { masterWithRoom } from "../cluster.fixture.ts";
import { taskOrigin } from "../steps/origin.ts";

const { error, cancelled, badInput, givenBack } = endReasons;
const sleep = { type: "sleep", name: "nap", ms: 60_000 } as const;

function running(spec = {}, tasks = 1) {
  const cluster = new UndoCluster();
  const worker = cluster.join("w", { cpu: 16_000 });
  return { cluster, worker, job: cluster.submit({ spec: { ...undoable, ...spec }, tasks }) };
}

/** Continues from a snapshot, as a new leader may. */
function reload(cluster: UndoCluster): void {
  const digest = digestOf(cluster.state);
  cluster.state = decodeState(structuredClone(encodeState(cluster.state)));
  expect(digestOf(cluster.state)).toEqual(digest);
  cluster.wait(0);
}

describe("which tasks get an undo", () => {
  test("a task that fails for good gets one, with its input and its policy", () => {
    const concurrency = { key: "hotel", limit: 5 };
    const timeouts = { queuedMs: 5_000, runMs: 7_000, silenceMs: 0 };
    const own = { ...attempts(2), concurrency, timeouts, labels: { a: "b" }, unique: "u" };
    const { cluster, job } = running(own, 3);
    cluster.end(job, error.code, 1);
    expect(cluster.undosOf(job)).toEqual([]);
    cluster.end(job, error.code, 1);
    expect(cluster.recorded).toEqual(["undo "]);
    for (const task of [0, 2]) cluster.end(job, 0, task);
    const undo = cluster.undoOf(job);
    expect(cluster.undosOf(job)).toHaveLength(1);
    expect(new TextDecoder().decode(inputsOf(undo, 0))).toBe("1\n");
    expect(labelsOf(undo)).toEqual({ a: "b" });
    expect(undo.spec).toMatchObject({ task: "trip/undo", undoOf: { job: job.id, task: 1 } });
    expect(undo.spec).toMatchObject({ ...attempts(2), concurrency });
    expect(undo.spec.timeouts).toEqual({ ...timeouts, queuedMs: 0 });
    expect(undo.spec.unique).toBeUndefined();
    expect(inputsOf(job, 0)).toBeUndefined();
  });

  test("a cancel is immediate, and the undo waits until the attempt is released", () => {
    const { cluster, job } = running();
    cluster.cancel(job);
    expect([job.ended, cluster.undosOf(job)]).toEqual(["cancelled", []]);
    expect(undoWaitText(cluster.state, job, 0)).toBe("the task's last attempt to stop on worker w");
    const call = { code: "", after: 0 };
    expect(cluster.record(job, { type: "value", name: "book", value: "1", call }).ok).toBe(true);
    reload(cluster);
    cluster.end(job, cancelled.code);
    expect(cluster.effects).toContainEqual(expect.objectContaining({ kind: "steps", first: 2 }));
    expect(cluster.undosOf(job)).toHaveLength(1);
  });

  const ends: Record<string, (cluster: UndoCluster, job: Job, worker: number) => void> = {
    "is cancelled while suspended"(cluster, job) {
      cluster.record(job, sleep);
      cluster.suspend(job);
      cluster.cancel(job);
    },
    "is cancelled, and then loses its worker"(cluster, job, worker) {
      cluster.cancel(job);
      cluster.lose(worker);
    },
    "is held and never retried"(cluster, job) {
      cluster.end(job, error.code);
      expect(cluster.undosOf(job)).toEqual([]);
      cluster.wait(limits.heldTaskMs);
    },
    "is marked as failed"(cluster, job) {
      const value = new Uint8Array(0);
      cluster.ask({ kind: "markTask", job: job.number, task: 0, state: "failed", value });
      cluster.end(job, cancelled.code);
    },
    "succeeds too late for its cancel"(cluster, job) {
      cluster.cancel(job);
      cluster.end(job, 0);
    },
    "succeeds after its cancel, which a busy turn has not swept yet,"(cluster, job) {
      const turn = openTurn(cluster.state, 1, cluster.time, cluster.time);
      turn.swept = limits.sliceTasksMax;
      decide(turn, { kind: "cancelJob", job: job.number, reason: "cancelled" });
      cluster.end(job, 0);
    },
    "has run before its latest attempt is given back"(cluster, job, worker) {
      cluster.lose(worker);
      cluster.join("other");
      cluster.cancel(job);
      cluster.giveBack(job);
    },
  };
  test.each(Object.entries(ends))("a task that %s gets exactly one", (_, end) => {
    const { cluster, job, worker } = running({ onFailure: "ask" });
    end(cluster, job, worker);
    reload(cluster);
    expect(cluster.undosOf(job).map(({ spec }) => spec.onFailure)).toEqual(["continue"]);
  });

  test("a job that a newer one replaces gets one, which the newer one does not replace", () => {
    const spec = { unique: "u", overlap: "replace" } as const;
    const { cluster, job } = running(spec);
    cluster.submit({ spec });
    cluster.end(job, cancelled.code);
    cluster.submit({ spec });
    expect(cluster.letters(cluster.undoOf(job))).toBe("a");
  });

  const unstarted: Record<string, (cluster: UndoCluster, job: Job, worker: number) => void> = {
    "is given back after its cancel"(cluster, job) {
      cluster.cancel(job);
      cluster.giveBack(job);
    },
    "is cancelled while it waits on its worker"(cluster, job) {
      cluster.cancel(job);
      cluster.end(job, givenBack.code);
    },
    "was given back twice before its cancel"(cluster, job, worker) {
      cluster.giveBack(job);
      cluster.resting = new Set([worker]);
      cluster.giveBack(job);
      reload(cluster);
      cluster.cancel(job);
    },
    "has its input refused": (cluster, job) => cluster.end(job, badInput.code),
    "is never assigned"(cluster, job) {
      cluster.end(job);
      cluster.cancel(cluster.submit({ spec: { ...undoable, delayMs: 1_000 } }));
    },
  };
  test.each(Object.entries(unstarted))("a task that %s gets none, and retires", (_, end) => {
    const { cluster, job, worker } = running();
    end(cluster, job, worker);
    expect(cluster.job(job.number).ended).not.toBe("");
    cluster.wait(limits.finishedMs + 1);
    expect([...cluster.state.jobs.keys()]).toEqual([]);
  });

  test.each([
    [8, 0],
    [9, 1],
  ])("at level %i, a task that has only accepted an event gets %i", (level, undos) => {
    const { cluster, job } = running({ delayMs: 1_000 });
    cluster.state.featureLevel = level;
    cluster.send(job, "paid");
    cluster.cancel(job);
    expect(cluster.undosOf(job)).toHaveLength(undos);
  });

  test("an undo that is created again after a restore has the same keys, which no other task has", () => {
    const [before = [], after] = [0, 60_000].map((ms) => {
      const { cluster, job } = running({}, 2);
      cluster.wait(ms);
      for (const task of [0, 1]) cluster.end(job, error.code, task);
      return [job, ...cluster.undosOf(job)].map((one) => taskOrigin(one, 0).seed);
    });
    expect([after, new Set(before).size]).toEqual([before, 3]);
  });

  test("a full queue and a full memory refuse no undo", () => {
    const { cluster, job } = running();
    cluster.setQueue({ queuedMax: 1 }, true);
    cluster.submit();
    cluster.memory = [masterWithRoom(1)];
    cluster.end(job, error.code);
    expect(cluster.undosOf(job)).toHaveLength(1);
  });
});

describe("named jobs", () => {
  const withUndo = manifestOf([{ name: "trip", undo: true, ...attempts(4) }], "v2");

  test("a job from before the deploy gets its undo, on a worker that has it", () => {
    const cluster = new UndoCluster();
    const old = appWorker(cluster, "old", manifestOf(["trip"]));
    const job = enqueue(cluster, "trip");
    cluster.record(job, sleep);
    cluster.suspend(job);
    const fresh = appWorker(cluster, "new", withUndo);
    cluster.resting = new Set([fresh]);
    cluster.cancel(job);
    const undo = cluster.undoOf(job);
    expect([cluster.letters(undo), cluster.used(old)]).toEqual(["r", 0]);
    expect(policyOf(cluster.state, undo.spec).retry.attempts).toBe(4);
    cluster.resting = new Set();
    cluster.wait(1);
    expect(cluster.letters(undo)).toBe("a");
  });

  test("after a rollback to code without the undo, only the jobs that ran before it still owe one", () => {
    const cluster = new UndoCluster();
    const fresh = appWorker(cluster, "new", withUndo);
    const job = enqueue(cluster, "trip");
    cluster.record(job, sleep);
    cluster.suspend(job);
    cluster.lose(fresh);
    cluster.wait(1);
    appWorker(cluster, "old", manifestOf(["trip"]));
    const later = enqueue(cluster, "trip");
    cluster.end(later, error.code);
    cluster.cancel(job);
    expect(cluster.undosOf(later)).toEqual([]);
    expect(cluster.why(cluster.undoOf(job))).toMatch(/trip\/undo.*Deploy a version with an undo/);
  });

  test("an undo is not among the tasks to enqueue, and a gang cannot have one", () => {
    const cluster = new UndoCluster();
    appWorker(cluster, "w", withUndo);
    expect(namedSpec(cluster.state, "other", {}, "")).toMatchObject({
      message: 'No app defines task "other". Available tasks: trip.',
    });
    expect(namedSpec(cluster.state, "trip", { gang: true }, "")).toMatchObject({
      message: "A gang cannot have an undo.",
    });
  });
});

describe("order", () => {
  test("undos run from the leaves up, also across a task that has none", () => {
    const { cluster, job } = running();
    const middle = cluster.invoked(job, "middle");
    const leaf = cluster.invoked(middle, "leaf", { ...undoable, task: "leaf" });
    const waits = () => undoWaitText(cluster.state, cluster.job(job.number), 0);
    cluster.cancel(job);
    cluster.end(job, cancelled.code);
    expect(waits()).toBe(`the child ${middle.id} (noop) to stop`);
    cluster.end(middle, cancelled.code);
    expect(waits()).toBe(`the child ${leaf.id} (leaf) to stop`);
    cluster.end(leaf, cancelled.code);
    const undo = cluster.undoOf(leaf);
    expect(labelsOf(undo)[stepLabel]).toBeUndefined();
    expect(cluster.state.orphans.size).toBe(0);
    reload(cluster);
    expect(waits()).toBe(`job ${undo.id}, the undo of the child ${leaf.id} (leaf), to finish`);
    expect(cluster.undosOf(job)).toEqual([]);
    cluster.end(cluster.undoOf(leaf), error.code);
    expect(cluster.undosOf(job)).toHaveLength(1);
  });

  test("an undo waits for that of a child whose failure was caught, even below a success", () => {
    const { cluster, job } = running();
    const middle = cluster.invoked(job, "middle");
    const leaf = cluster.invoked(middle, "leaf", undoable);
    cluster.end(leaf, error.code);
    cluster.record(middle, { type: "error", name: "leaf", value: "{}" });
    cluster.end(middle);
    cluster.record(job, { type: "value", name: "middle", value: "1" });
    cluster.end(job, error.code);
    expect(cluster.undosOf(job)).toEqual([]);
    cluster.end(cluster.undoOf(leaf));
    expect([cluster.undosOf(job).length, cluster.undosOf(middle).length]).toEqual([1, 0]);
  });

  test("an undo does not wait for what a child has left running when it succeeded", () => {
    const { cluster, job } = running();
    const middle = cluster.invoked(job, "middle");
    const leaf = cluster.invoked(middle, "leaf");
    cluster.end(middle);
    cluster.end(job, error.code);
    expect([cluster.letters(leaf), cluster.undosOf(job).length]).toEqual(["a", 1]);
  });

  test("more children than one turn stops are all waited for", () => {
    const cluster = new UndoCluster();
    const worker = cluster.join("w", { cpu: 2_000_000 });
    const job = cluster.submit({ spec: undoable });
    const children = Array.from({ length: 1_100 }, (_, i) => cluster.invoked(job, `step ${i}`));
    cluster.end(job, error.code);
    expect(children.filter(({ ended }) => ended === "")).toEqual([]);
    expect(cluster.undosOf(job)).toEqual([]);
    cluster.lose(worker);
    expect(cluster.undosOf(job)).toHaveLength(1);
  });
});

describe("until an undo has succeeded", () => {
  function withFailedUndo() {
    const { cluster, job } = running();
    cluster.end(job, error.code);
    const undo = cluster.undoOf(job);
    cluster.end(undo, error.code);
    return { cluster, job, undo };
  }

  test("both jobs stay, whatever their queue keeps", () => {
    const { cluster, job, undo } = withFailedUndo();
    cluster.wait(limits.finishedMs + 1);
    reload(cluster);
    expect(cluster.ask({ kind: "expireJobs", jobs: [job, undo] })).toMatchObject({ changed: 0 });
    expect([cluster.has(job), cluster.has(undo)]).toEqual([true, true]);
    cluster.tryRetry(undo);
    expect([cluster.has(job), cluster.has(undo)]).toEqual([true, false]);
    cluster.end(cluster.undoOf(job));
    expect(cluster.has(job)).toBe(false);
  });

  test("only the undo can be retried, and only by one job at a time", () => {
    const { cluster, job, undo } = withFailedUndo();
    const refusal = (one: Job) => {
      const answer = cluster.tryRetry(one);
      return answer.ok ? "" : answer.message;
    };
    expect(refusal(job)).toContain(`its undo, job ${undo.id}, did not succeed`);
    expect(refusal(undo)).toBe("");
    expect(refusal(undo)).toContain("has already been retried");
    expect(refusal(job)).toContain("has not finished");
    cluster.end(cluster.undoOf(job));
    expect(refusal(undo)).toContain("has already succeeded and cannot run again");
    expect(refusal(job)).toBe("");
  });

  test("the job that its input may refer to is not deleted", () => {
    const { cluster, job: upstream } = running();
    cluster.end(upstream);
    const job = cluster.submit({
      spec: { ...undoable, after: [{ job: upstream.id, mode: "all" }] },
    });
    cluster.end(job, error.code);
    reload(cluster);
    expect(cluster.delete("remove", upstream)).toMatchObject({ code: "conflict" });
    cluster.end(cluster.undoOf(job));
    expect(cluster.delete("remove", upstream).ok).toBe(true);
  });

  test("the undo is deleted only with its original", () => {
    const { cluster, job, undo } = withFailedUndo();
    expect(cluster.delete("remove", undo)).toMatchObject({ code: "conflict" });
    expect(cluster.delete("remove", job)).toMatchObject({ changed: 2 });
    expect([...cluster.state.jobs.keys()]).toEqual([]);
  });
});

describe("deletion", () => {
  test("runs no undo, also for a child that the leader has not found yet", () => {
    const { cluster, job } = running();
    const child = cluster.invoked(job, "child", undoable);
    cluster.delete("cancel", job);
    reload(cluster);
    for (const one of [job, child]) cluster.end(one, cancelled.code);
    expect(cluster.state.jobs.size).toBe(2);
    cluster.delete("remove", child, job);
    expect(cluster.state.jobs.size).toBe(0);
  });

  test("does not start an undo by cancelling the one that it waits for", () => {
    const { cluster, job } = running();
    const child = cluster.invoked(job, "child", undoable);
    cluster.end(child, error.code);
    cluster.end(job, error.code);
    cluster.delete("cancel", job, child, cluster.undoOf(child));
    expect([cluster.undoOf(child).ended, cluster.undosOf(job)]).toEqual(["cancelled", []]);
  });
});

describe("hooks", () => {
  function hooked(on: "job.failed" | "job.succeeded") {
    const cluster = new UndoCluster();
    const tasks = [
      { name: "trip", undo: true },
      { name: "alert", undo: true },
    ];
    appWorker(cluster, "w", manifestOf(tasks), { amounts: { cpu: 16_000 } });
    const target = { kind: "task", task: "alert" } as const;
    const settings = {
      on: [on],
      tasks: on === "job.failed" ? ["trip", "alert"] : ["trip"],
      target,
      by: "token",
    };
    cluster.ask({
      kind: "changeHook",
      name: "h",
      change: { kind: "set", settings },
      by: "token",
      key: null,
      anyOwner: true,
    });
    const job = enqueue(cluster, "trip");
    cluster.cancel(job);
    cluster.end(job, cancelled.code);
    const alerts = () =>
      [...cluster.state.jobs.values()].filter(({ spec }) => spec.task === "alert");
    return { cluster, undo: cluster.undoOf(job), alerts };
  }

  test("a failed undo fires the hooks of its task, and the undo of a hook's job fires none", () => {
    const { cluster, undo, alerts } = hooked("job.failed");
    cluster.end(undo, error.code);
    for (const alert of alerts()) {
      cluster.end(alert, error.code);
      cluster.end(cluster.undoOf(alert), error.code);
    }
    expect(alerts()).toHaveLength(1);
  });

  test("the success of an undo does not pass for that of its task", () => {
    const { cluster, undo, alerts } = hooked("job.succeeded");
    cluster.end(undo);
    expect([cluster.state.hooks.size, alerts()]).toEqual([1, []]);
  });
});
