// The part of the golden journal that tells of flows, rates, schedules, gangs, saves and shared slots.

import { lines, plainSpec } from "../../src/core/cluster.fixture.ts";
import { workerOf } from "../../src/core/columns.ts";
import type { Entry } from "../../src/core/entry.ts";
import { attempts } from "../../src/core/flows/flows.fixture.ts";
import { GangCluster } from "../../src/core/gangs/gangs.fixture.ts";
import type { AnswerOf, Request } from "../../src/core/machine.ts";
import type { State } from "../../src/core/state.ts";
import { calendar } from "../../src/master/controllers/schedules/calendar.ts";
import { limits } from "../../src/protocol/limits.ts";
import { endReasons } from "../../src/protocol/model.ts";
import type { ReportRequest } from "../../src/core/jobs/report.ts";
import { encodeOutcomes } from "../../src/protocol/outcome-block.ts";
import { unlimitedAttempts } from "../../src/protocol/model/unlimited-attempts.ts";
import { appWorker, enqueue, manifestOf } from "../../src/core/apps/apps.fixture.ts";
import { playLimits } from "./limit-story.ts";

const labels = { story: "work" };
/** Keeps these jobs off the workers of the other stories. */
const here = { needs: { amounts: { cpu: 1_000 }, required: labels, preferred: {} }, queue: "work" };
const error = endReasons.error.code;

/** Changes the state, and calls `append` after each turn that has entries. */
export function playWork(state: State, append: (entries: readonly Entry[]) => void): void {
  const cluster = new (class extends GangCluster {
    override ask<R extends Request>(request: R): AnswerOf<R> {
      const answer = super.ask(request);
      if (this.entries.length > 0) append(this.entries);
      return answer;
    }
  })();
  cluster.state = state;
  cluster.time = state.time + 500;
  cluster.ids = 0x5000;
  cluster.host("workhorse", 4, { labels });
  playFlows(cluster);
  playGangs(cluster);
  playUse(cluster);
  playSharing(cluster);
  playSteps(cluster);
  playWithdrawal(cluster);
  playRelease(cluster);
  playLoss(cluster);
  playSuspensions(cluster);
  playUndos(cluster);
  playOrderedKeys(cluster);
  playUndoRetries(cluster);
  playSchedules(cluster);
  playParking(cluster);
  playLimits(cluster);
  playRegrouping(cluster);
}

/** A version returns to a backlog that is too large for one entry. */
function playRegrouping(cluster: GangCluster): void {
  const start = () =>
    appWorker(cluster, "returner", manifestOf(["piled"], "v1", "regrouping"), {
      incarnation: `returner-${cluster.state.nextWorker}`,
      labels: { story: "regrouping" },
    });
  cluster.lose(start());
  enqueue(cluster, "piled", {}, { tasks: limits.regroupedJobsMax + 1 });
  cluster.lose(start());
}

/** One job is released, tried by a new version, and stays parked. */
function playParking(cluster: GangCluster): void {
  const deploy = (version: string) =>
    appWorker(cluster, "parker", manifestOf(["fragile"], version, "parking"), {
      labels: { story: "parking" },
    });
  deploy("v1");
  const job = enqueue(cluster, "fragile");
  cluster.end(job, endReasons.parked.code);
  cluster.ask({ kind: "releaseParked", job: job.number, first: 0 });
  cluster.end(job, endReasons.parked.code);
  deploy("v2");
  cluster.end(job, endReasons.parked.code);
}

function playFlows(cluster: GangCluster): void {
  const parent = cluster.submit({ spec: { ...here, onFailure: "ask" } });
  cluster.end(cluster.child(parent, { spec: here }));
  cluster.child(parent, { spec: here, body: "parts", open: true });
  cluster.end(parent, error);
  const key = { kind: "user", key: "answer", fingerprint: "1" } as const;
  cluster.ask({ kind: "retryHeld", job: parent.number, first: 0, count: 1, key });
  const { number: job } = cluster.child(parent, { spec: here, body: "parts", open: true });
  cluster.ask({ kind: "close", job, parts: 0 });
  const from = { job: parent.number, task: 0, attempt: 2 };
  cluster.ask({ kind: "part", job, part: 0, input: lines(1), from });
  cluster.end(parent, endReasons.startsOver.code);
  cluster.child(parent, { spec: here });
  cluster.end(parent);
}

/** A `once` step reports that its try had no effect. */
function playWithdrawal(cluster: GangCluster): void {
  const job = cluster.submit({ spec: here });
  const call = { code: "c0de", after: 0, cause: "" };
  const from = { kind: "recordSteps", job: job.number, task: 0, attempt: 1, payloads: [] } as const;
  cluster.ask({ ...from, request: 1, asks: [{ type: "started", name: "wire", value: "", call }] });
  const asks = [
    { type: "exhausted", name: "wire", value: "{}", call: { ...call, tries: 1 } },
    { type: "withdrawn", name: "wire", value: "", call },
  ] as const;
  cluster.ask({ ...from, request: 2, asks });
  cluster.end(job);
}

/** A retry releases a claim, and stays suspended in the backoff of a step. */
function playRelease(cluster: GangCluster): void {
  const original = cluster.submit({ spec: here });
  cluster.end(original, endReasons.finalError.code);
  const releases = { batch: cluster.state.index, steps: ["wire"] };
  const job = cluster.submit({ spec: { ...here, retryOf: original.id, releases } });
  const call = { code: "c0de", after: 0, cause: "" };
  const asks = [
    { type: "failed", name: "quote", value: "{}", call: { ...call, tries: 1 } },
    { type: "backoff", name: "quote", ms: 3_600_000, call },
  ] as const;
  const from = { job: job.number, task: 0, attempt: 1, request: 1 };
  cluster.ask({ kind: "recordSteps", ...from, asks, payloads: [] });
  const suspension = { seen: asks.length };
  cluster.endWith(job, 0, {
    code: endReasons.suspended.code,
    value: Buffer.from("{}"),
    suspension,
  });
}

/** A loss withholds the start of a `once` step until it is acknowledged. */
function playLoss(cluster: GangCluster): void {
  const job = cluster.submit({ spec: here });
  const { wall: since } = cluster.state;
  const facts = { witness: "a client", leader: "", untilWall: since };
  const words = { name: "BatchesLost", about: "7", text: "Changes were lost.", hint: null };
  cluster.ask({
    kind: "setAlert",
    alert: { ...words, level: "bad", facts, since },
    until: null,
  });
  const asks = [{ type: "started", name: "wire", value: "", mayWait: true }] as const;
  const from = { job: job.number, task: 0, attempt: 1, request: 1 };
  cluster.ask({ kind: "recordSteps", ...from, asks, payloads: [] });
  cluster.ask({ kind: "acknowledgeLoss", batch: 7, queue: job.spec.queue });
  cluster.ask({ kind: "acknowledgeLoss", batch: 7 });
  cluster.end(job);
}

/** A step fails, and of two provisional suspensions one is woken by a late call and the other stays. */
function playSuspensions(cluster: GangCluster): void {
  const job = cluster.submit({ spec: here });
  const call = { code: "c0de", after: 0, cause: "" };
  const asks = [
    { type: "started", name: "ship", value: "", call },
    { type: "exhausted", name: "ship", value: "{}", call: { ...call, tries: 1 } },
    { type: "wait", name: "paid", ms: limits.stepWaitMaxMs, call },
  ] as const;
  const task = { job: job.number, task: 0 };
  cluster.ask({ kind: "recordSteps", ...task, attempt: 1, request: 1, asks, payloads: [] });
  const { number: worker, info } = cluster.workerOf(workerOf(job.tasks, 0));
  const report = (more: Partial<ReportRequest>) => {
    const from = { worker, incarnation: info.incarnation, n: cluster.workerOf(worker).reports + 1 };
    cluster.ask({ kind: "report", ...from, blocks: [], returned: [], ...more });
  };
  const suspend = (attempt: number, seen: number) => {
    const end = {
      code: endReasons.suspended.code,
      micros: 1,
      logBytes: 0,
      value: Buffer.from("{}"),
    };
    const bytes = encodeOutcomes([{ task: 0, attempt, ...end }]);
    const suspensions = [{ task: 0, attempt, seen, isProvisional: true }];
    report({ blocks: [{ job: job.number, bytes, suspensions }] });
  };
  suspend(1, 2);
  report({ followUps: [{ ...task, attempt: 1, kind: "late", name: "ask" }] });
  suspend(2, 3);
}

/** One job has a step, an early event and a timeout. Another stays suspended. */
function playSteps(cluster: GangCluster): void {
  const job = cluster.submit({ spec: here });
  const attempt = { job: job.number, task: 0, attempt: 1 };
  const asks = [
    { type: "value", name: "reserve", value: "1" },
    { type: "wait", name: "missed", ms: 0 },
    { type: "wait", name: "paid", ms: limits.stepWaitMaxMs },
  ] as const;
  cluster.ask({ kind: "sendEvent", job: job.number, task: 0, name: "early", value: "true" });
  cluster.ask({ kind: "recordSteps", ...attempt, request: 1, asks, payloads: [] });
  // The first suspension has not seen the timeout, so the task runs again.
  cluster.end(job, endReasons.suspended.code);
  const other = cluster.submit({ spec: here });
  cluster.ask({
    kind: "recordSteps",
    ...attempt,
    job: other.number,
    request: 1,
    asks: [asks[2]],
    payloads: [],
  });
  cluster.end(other, endReasons.suspended.code);
  cluster.end(job);
}

/** It leaves a failed undo in the state. Another task had not started, and a third job is about to be deleted. */
function playUndos(cluster: GangCluster): void {
  const spec = { ...here, task: "trip", undo: true };
  const job = cluster.submit({ spec, tasks: 2 });
  cluster.cancel(job);
  cluster.end(job, endReasons.givenBack.code, 1);
  cluster.end(job, endReasons.cancelled.code, 0);
  cluster.end(cluster.job(job.number + 1), error);
  const doomed = cluster.submit({ spec });
  const among = new Set([doomed.number]);
  cluster.ask({ kind: "deleteJobs", step: "cancel", jobs: [doomed], among, asked: doomed.number });
  cluster.end(doomed, endReasons.cancelled.code);
}

/** It leaves an ordered key whose line has a retried undo, and a successor that waits for that again. */
function playOrderedKeys(cluster: GangCluster): void {
  const concurrency = { key: "seat", limit: 1, hold: true };
  const spec = { ...here, task: "trip", undo: true, unique: "seat", concurrency };
  const job = cluster.submit({ spec });
  cluster.end(job, error);
  const undo = cluster.job(job.number + 1);
  cluster.end(undo, error);
  cluster.submit({ spec: { ...spec, delayMs: 1 } });
  cluster.submit({ spec: { ...undo.spec, retryOf: undo.id, delayMs: limits.stepWaitMaxMs } });
}

/** It leaves an undo with unlimited attempts that is failing. */
function playUndoRetries(cluster: GangCluster): void {
  const backoffMs = limits.stepWaitMaxMs;
  const undoRetry = {
    attempts: unlimitedAttempts,
    backoffMs,
    backoffMaxMs: backoffMs,
    finalErrors: [],
  };
  const job = cluster.submit({ spec: { ...here, task: "deposit", undo: true, undoRetry } });
  cluster.end(job, error);
  cluster.end(cluster.job(job.number + 1), error);
}

function playGangs(cluster: GangCluster): void {
  const blocker = cluster.submit({ spec: here });
  const gang = cluster.gang(4, { ...here, ...attempts(2) });
  cluster.wait(limits.reserveAfterMs);
  cluster.end(blocker);
  const saved = { step: 1, value: "1", payloads: [] };
  cluster.ask({ kind: "save", job: gang.number, task: 0, attempt: 1, ...saved });
  cluster.endAll(gang, error);
  cluster.endAll(gang);
}

function playUse(cluster: GangCluster): void {
  const facts = { use: { runMs: 200, cpuMs: 190, peakBytes: 2 ** 33 } };
  const spec = { ...here, ...attempts(2) };
  for (const job of [cluster.submit({ spec, tasks: 2 }), cluster.gang(2, spec)])
    for (const code of [endReasons.outOfMemory.code, 0])
      for (const task of [0, 1]) cluster.endWith(job, task, { code, facts });
}

/** A shared slot dies with two attempts. It leaves one of them running again, as a suspect. */
function playSharing(cluster: GangCluster): void {
  const job = cluster.submit({ spec: { ...here, perSlot: 200 }, tasks: 3 });
  const attempt = { job: job.number, task: 0, attempt: 1 };
  cluster.ask({ kind: "resultsWait", worker: workerOf(job.tasks, 0), attempts: [attempt] });
  for (const attempts of [[{ ...attempt, task: 1 }], []])
    cluster.ask({ kind: "roomWaits", worker: workerOf(job.tasks, 1), attempts });
  cluster.end(job, 0, 0);
  for (const task of [1, 2]) cluster.end(job, endReasons.slotDied.code, task);
  cluster.end(job, 0, 1);
}

/** It leaves a sleeping parent, a held task, a rate and a schedule in the state. */
function playSchedules(cluster: GangCluster): void {
  const timing = { kind: "every", everyMs: 60_000 } as const;
  const run = { spec: { ...plainSpec, ...here }, input: lines(1), fingerprint: "1" };
  const settings = { timing, missed: "last", overlap: "follow", ...run } as const;
  const who = { name: "poll", by: "test", anyOwner: false, key: null };
  cluster.ask({ kind: "setSchedule", ...who, settings, calendar });
  cluster.setQueue({ rate: { count: 100, perMs: 1_000 } }, null, here.queue);
  cluster.wait(timing.everyMs);
  cluster.ask({ kind: "fire", name: who.name, id: "5".repeat(16), calendar });
  cluster.end(cluster.submit({ spec: { ...here, onFailure: "ask" } }), error);
  cluster.child(cluster.submit({ spec: here }), { spec: { ...here, delayMs: 60_000 } });
}
