import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons, type JobSpec } from "../../protocol/model.ts";
import { digestOf } from "../digest.ts";
import { attempts } from "../flows/flows.fixture.ts";
import { command, ServiceCluster } from "../services/services.fixture.ts";
import { encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import { isSuspended } from "../steps/steps.ts";
import { undoable, UndoCluster } from "../undos/undos.fixture.ts";
import { reconcile } from "../workers/reconcile.ts";
import type { LossScope } from "./acknowledge.ts";
import { addLoss } from "./apply.ts";
import { blockingLoss, lossHidingRetry, mayLackStarts } from "./exposure.ts";
import { lossAt } from "./lost-commits.fixture.ts";

const start = { type: "started", name: "wire", value: "", mayWait: true } as const;
const day = 86_400_000;
const keyed = { concurrency: { key: "k", limit: 1 } };

class LossCluster extends UndoCluster {
  loseAt(batch = 7): this {
    this.ask(lossAt(batch, this.state.wall));
    this.wait(10);
    return this;
  }

  acknowledge(scope: Partial<LossScope> = {}) {
    return this.ask({ kind: "acknowledgeLoss", batch: "all", ...scope });
  }

  addWorker(id = "w"): number {
    return this.worker(id, { cpu: 16_000 });
  }

  begins(job: Job): boolean {
    this.record(job, start);
    return this.recorded.includes("started wire");
  }

  /** The job's object changes when it is packed or reloaded. */
  statesOf(...jobs: Job[]): string {
    return jobs.map(({ number }) => this.letters(this.job(number))).join(" ");
  }
}

function withWorker() {
  const cluster = new LossCluster();
  return { cluster, worker: cluster.addWorker() };
}

describe("an earlier job", () => {
  test.each<[string, Partial<JobSpec>]>([
    ["a plain one", {}],
    ["a command", { code: command("pay") }],
    ["one with a concurrency key", keyed],
    ["a delayed one", { delayMs: 60_000 }],
  ])("does not start before the acknowledgement, and lets a new one pass: %s", (_, spec) => {
    for (const reloads of [false, true]) {
      const cluster = new LossCluster();
      const earlier = cluster.submit({ spec });
      cluster.loseAt();
      if (reloads) cluster.reload();
      const later = cluster.submit({ spec });
      cluster.addWorker();
      cluster.wait(day);
      expect(cluster.statesOf(earlier, later)).toBe("r a");
      expect(cluster.why(cluster.job(earlier.number))).toContain("`skein journal acknowledge`");
      cluster.end(cluster.job(later.number));
      cluster.acknowledge();
      expect(cluster.statesOf(earlier)).toBe("a");
    }
  });

  test("that is a gang neither starts nor reserves a worker", () => {
    const cluster = new LossCluster();
    const gang = { tasks: 2, spec: { gang: true } } as const;
    const gangs = [cluster.submit(gang), cluster.loseAt().submit(gang)];
    cluster.addWorker();
    cluster.wait(day);
    expect([cluster.statesOf(...gangs), cluster.state.reserved.size]).toEqual(["rr aa", 0]);
    cluster.acknowledge();
    expect(cluster.statesOf(...gangs)).toBe("aa aa");
  });

  test("keeps its position before a new job with its ordered key", () => {
    const cluster = new LossCluster();
    const spec = { concurrency: { key: "k", limit: 1, hold: true } } as const;
    const jobs = [cluster.submit({ spec }), cluster.loseAt().submit({ spec })];
    cluster.addWorker();
    expect(cluster.statesOf(...jobs)).toBe("r w");
    cluster.acknowledge();
    expect(cluster.statesOf(...jobs)).toBe("a w");
  });

  test("waits for every loss, in the queues that have not been acknowledged", () => {
    const cluster = new LossCluster();
    const jobs = [cluster.submit(), cluster.submit({ spec: { queue: "mail" } })];
    cluster.loseAt(7).loseAt(9).addWorker();
    cluster.acknowledge({ batch: 7 });
    expect(cluster.statesOf(...jobs)).toBe("r r");
    expect(cluster.acknowledge({ queue: "mial" })).toMatchObject({ code: "not_found" });
    cluster.acknowledge({ queue: "mail" });
    cluster.reload();
    expect([cluster.statesOf(...jobs), cluster.state.alerts.size]).toEqual(["r a", 1]);
    cluster.acknowledge({ queue: "mail" });
    expect(cluster.entries).toEqual([]);
    cluster.acknowledge();
    expect([cluster.statesOf(...jobs), cluster.state.alerts.size]).toEqual(["a a", 0]);
  });

  test("gets its entire queue timeout after the acknowledgement", () => {
    const cluster = new LossCluster();
    const job = cluster.submit({ spec: { timeouts: { queuedMs: 5_000, runMs: 0, silenceMs: 0 } } });
    cluster.loseAt().wait(day);
    cluster.acknowledge();
    cluster.wait(4_999);
    expect(job.ended).toBe("");
    cluster.wait(1);
    expect(job.ended).not.toBe("");
  });

  test("keeps its held tasks until a week after the acknowledgement", () => {
    const { cluster } = withWorker();
    const job = cluster.submit({ spec: { onFailure: "ask" } });
    cluster.end(job, endReasons.finalError.code);
    cluster.loseAt().wait(2 * limits.heldTaskMs);
    cluster.acknowledge();
    cluster.wait(limits.heldTaskMs - 1);
    expect(job.ended).toBe("");
    cluster.wait(1);
    expect(job.ended).toBe("failed");
  });

  test("still accepts an event after its deadline, which ends only with the acknowledgement", () => {
    const { cluster } = withWorker();
    const [paid, unpaid] = [cluster.submit(), cluster.submit()];
    for (const job of [paid, unpaid]) {
      cluster.record(job, { type: "wait", name: "paid", ms: 60_000 });
      cluster.suspend(job);
    }
    cluster.loseAt().reload();
    cluster.wait(day);
    cluster.send(paid, "paid");
    expect([cluster.recorded, cluster.statesOf(paid, unpaid)]).toEqual([["event paid"], "r b"]);
    cluster.acknowledge();
    expect(cluster.statesOf(paid, unpaid)).toBe("a a");
  });

  test("has its undo held back", () => {
    const { cluster } = withWorker();
    const job = cluster.submit({ spec: undoable });
    cluster.loseAt().end(job, endReasons.finalError.code);
    expect(cluster.statesOf(cluster.undoOf(job))).toBe("r");
    cluster.acknowledge();
    expect(cluster.statesOf(cluster.undoOf(job))).toBe("a");
  });

  test("passes that on to its children and retries, and so does a lost time to its run", () => {
    const { cluster } = withWorker();
    const [parent, failed, { wall }] = [cluster.submit(), cluster.submit(), cluster.state];
    cluster.end(failed, endReasons.finalError.code);
    cluster.loseAt();
    const runAt = (at: number) => cluster.submit({ spec: { scheduled: { name: "s", wall: at } } });
    const create = (body: string) => [
      cluster.child(parent, { body, waits: false }),
      cluster.submit({ spec: { retryOf: failed.id } }),
      runAt(wall),
      runAt(wall + 1),
    ];
    expect(cluster.statesOf(...create("a"))).toBe("r r r a");
    cluster.acknowledge();
    const lacks = [...create("b"), failed].map((job) => mayLackStarts(cluster.state, job));
    expect(lacks).toEqual([true, true, true, false, false]);
  });

  test("passes that on to a detached job until all queues are acknowledged", () => {
    const { cluster } = withWorker();
    const sender = cluster.submit();
    const detach = () =>
      cluster.child(sender, { spec: { queue: "other" }, outlive: true, waits: false });
    cluster.loseAt().acknowledge({ queue: "q" });
    expect(blockingLoss(cluster.state, detach())?.batch).toBe(7);
    cluster.acknowledge();
    expect(mayLackStarts(cluster.state, detach())).toBe(false);
  });

  test("that had ended is retried only once retries in the lost span are ruled out", () => {
    const cluster = new LossCluster();
    const [before, during, after] = [cluster.submit(), cluster.submit(), cluster.submit()];
    const isHidden = () =>
      [before, during, after].map((job) => !!lossHidingRetry(cluster.state, job, job.endedWall));
    cluster.cancel(before);
    cluster.loseAt().cancel(during);
    expect(isHidden().slice(0, 2)).toEqual([true, true]);
    cluster.acknowledge({ queue: "q" });
    cluster.wait(10);
    cluster.cancel(after);
    expect(isHidden()).toEqual([true, true, false]);
    cluster.acknowledge({ retries: true });
    expect([isHidden(), cluster.state.alerts.size]).toEqual([[false, true, false], 1]);
  });

  test("stays refused for a past loss when the retries of a later one are ruled out", () => {
    const cluster = new LossCluster();
    const job = cluster.submit();
    cluster.cancel(job);
    cluster.loseAt().acknowledge();
    cluster.loseAt(9).acknowledge();
    cluster.acknowledge({ retries: true });
    expect(lossHidingRetry(cluster.state, job, job.endedWall)?.batch).toBe(7);
  });
});

describe("an attempt that the journal shows as running", () => {
  test("continues if its worker has it, and is not sent again otherwise", () => {
    const { cluster, worker } = withWorker();
    const [kept, missing] = [cluster.submit(), cluster.submit()];
    const held = [{ job: kept.number, first: 0, count: 1, attempt: 1 }];
    cluster.loseAt().ask({ kind: "releaseForgotten", worker, incarnation: "w-1", held });
    const verdict = reconcile(cluster.state, cluster.workerOf(worker), held);
    expect([cluster.statesOf(kept, missing), verdict]).toEqual(["a r", { kill: [], resend: [] }]);
    expect(cluster.begins(kept)).toBe(false);
  });

  test("is not blamed for the death of its worker", () => {
    const { cluster, worker } = withWorker();
    const job = cluster.submit();
    cluster.loseAt().lose(worker, [[job.number, 0, 1]]);
    cluster.addWorker("next");
    expect([cluster.statesOf(job), job.deaths.size]).toEqual(["r", 0]);
  });
});

describe("a once step of a new job", () => {
  test("waits without a worker until its queue is acknowledged, also under a new leader", () => {
    const { cluster, worker } = withWorker();
    const { number } = cluster.loseAt().submit();
    cluster.setQueue({}, null, "other");
    expect(cluster.begins(cluster.job(number))).toBe(false);
    cluster.suspend(cluster.job(number));
    expect(cluster.used(worker)).toBe(0);
    cluster.reload();
    cluster.acknowledge({ queue: "other" });
    expect(cluster.why(cluster.job(number))).toMatch(
      /"wire" may have run.*lost commits at batch 7/,
    );
    cluster.acknowledge({ queue: "q" });
    expect(cluster.begins(cluster.job(number))).toBe(true);
  });

  test("does not miss an acknowledgement that overtakes its suspension", () => {
    const { cluster } = withWorker();
    const job = cluster.loseAt().submit();
    cluster.record(job, { type: "sleep", name: "nap", ms: 60_000 });
    cluster.begins(job);
    cluster.acknowledge();
    cluster.suspend(job, 0, 2);
    expect([isSuspended(job, 0), cluster.begins(job)]).toEqual([false, true]);
  });

  test("restarts a gang without a charge until the acknowledgement", () => {
    const { cluster } = withWorker();
    const gang = cluster.loseAt().submit({ tasks: 2, spec: { gang: true, ...attempts(1) } });
    for (let round = 0; round < 30; round++) {
      expect(cluster.record(gang, start)).toMatchObject({ code: "archive_gone" });
      cluster.end(gang, endReasons.noInput.code);
      cluster.end(gang, endReasons.roundOver.code, 1);
      expect(cluster.why(gang)).toContain("lost commits at batch 7");
      cluster.wait(600_000);
    }
    cluster.acknowledge();
    expect(cluster.begins(gang)).toBe(true);
  });
});

describe("a mark as succeeded", () => {
  function withHook() {
    const { cluster } = withWorker();
    const target = { kind: "webhook", url: "sealed", secret: null } as const;
    const on = ["job.succeeded", "job.failed"] as const;
    const settings = { on, tasks: [], target, by: "token" };
    for (const change of [
      { kind: "set", settings },
      { kind: "paused", reason: "" },
    ] as const)
      cluster.ask({
        kind: "changeHook",
        name: "h",
        change,
        by: "token",
        anyOwner: false,
        key: null,
      });
    const mark = ({ number: job }: Job, state: "succeeded" | "failed" = "succeeded") =>
      cluster.ask({ kind: "markTask", job, task: 0, state, value: Uint8Array.of(49) });
    const events = () => cluster.state.hooks.get("h")?.waiting.map(({ type }) => type);
    return { cluster, mark, events };
  }

  test("fires no hook for a job that a loss holds back, because it has ended in the lost span", () => {
    const { cluster, mark, events } = withHook();
    const earlier = cluster.submit();
    const repeated = cluster.loseAt().submit();
    cluster.begins(repeated);
    cluster.suspend(repeated);
    for (const job of [earlier, repeated]) mark(job);
    expect([earlier.ended, repeated.ended]).toEqual(["succeeded", "succeeded"]);
    expect(events()).toEqual([]);
  });

  test("fires hooks for a new job and for a released one, and so does a mark as failed", () => {
    const { cluster, mark, events } = withHook();
    const [released, failing] = [cluster.submit(), cluster.submit()];
    mark(cluster.loseAt().submit());
    mark(failing, "failed");
    cluster.acknowledge();
    mark(released);
    expect(events()).toEqual(["job.succeeded", "job.failed", "job.succeeded"]);
  });

  test("leaves the hooks to the job's other tasks if those have yet to run", () => {
    const { cluster, mark, events } = withHook();
    const job = cluster.submit({ tasks: 2 });
    cluster.loseAt();
    mark(job);
    cluster.acknowledge();
    cluster.end(job, endReasons.succeeded.code, 1);
    expect(events()).toEqual(["job.succeeded"]);
  });
});

test("a service gets its replicas during a loss", () => {
  const cluster = new ServiceCluster();
  cluster.set({ code: command("v1"), replicas: { min: 1, max: 1 } });
  cluster.ask(lossAt(7, cluster.state.wall));
  expect(cluster.workerOf(cluster.host("w")).activeCount).toBe(1);
});

test("the turns of tenants do not depend on a loss, so a master of 0.11.0 reaches the same digest", () => {
  const [lossy, plain] = [true, false].map((isKnown) => {
    const cluster = new LossCluster();
    cluster.worker("w", { cpu: 4_000 });
    const submit = (tenant: string, spec = {}) => cluster.submit({ spec: { tenant, ...spec } });
    submit("a", keyed);
    submit("a", keyed);
    for (let i = 0; i < 3; i++) cluster.end(submit("b"));
    cluster.loseAt();
    if (!isKnown) cluster.state.losses.known = [];
    if (!isKnown) cluster.reload();
    submit("c", keyed);
    return digestOf(cluster.state);
  });
  expect(lossy).toBe(plain);
});

test("at level 11, a loss holds jobs back, and is acknowledged only as a whole", () => {
  const cluster = new LossCluster();
  cluster.state.featureLevel = 11;
  const job = cluster.submit();
  cluster.loseAt().addWorker();
  expect(cluster.acknowledge({ queue: "q" })).toMatchObject({ code: "not_yet" });
  expect(cluster.statesOf(job)).toBe("r");
  cluster.acknowledge();
  expect(cluster.statesOf(job)).toBe("a");
});

test("a loss that was recorded at level 10 holds nothing back, and can be acknowledged", () => {
  const cluster = new LossCluster();
  const job = cluster.submit();
  cluster.state.featureLevel = 10;
  expect(encodeState(cluster.loseAt().state)).not.toHaveProperty("losses");
  cluster.state.featureLevel = 11;
  cluster.addWorker();
  expect(cluster.begins(job)).toBe(true);
  cluster.acknowledge();
  expect(cluster.state.alerts.size).toBe(0);
});

test("the first leader opens the alert of a restore, also of one that 0.11.0 has not reported", () => {
  const cluster = new LossCluster();
  const job = cluster.submit();
  const unreported = lossAt(7, cluster.state.wall).alert;
  addLoss(cluster.state, unreported, { unreported });
  cluster.reload();
  cluster.addWorker();
  expect([cluster.statesOf(job), ...cluster.state.alerts.keys()]).toEqual(["r", "BatchesLost 7"]);
  cluster.acknowledge();
  expect(cluster.statesOf(job)).toBe("a");
});
