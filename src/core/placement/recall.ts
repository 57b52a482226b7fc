// Chooses the attempts to recall among those sent ahead: the ones that block more urgent work, the ones
// that wait while another worker is idle (W8), and small jobs that have waited for too long (W12). A recall is
// only a request. An entry is written when the worker gives the attempts back.

import { limits } from "../../protocol/limits.ts";
import { taskState } from "../../protocol/model.ts";
import { servicesQueue } from "../../protocol/model/services.ts";
import { fitCount, freeSlots } from "../accounting.ts";
import { sinceOf, stateOf, workerOf } from "../columns.ts";
import { present } from "../invariants.ts";
import type { Job, State, TaskClass, Worker } from "../state.ts";
import type { Turn } from "../turn.ts";
import { averageMicros, getsOneAhead, isRecalled, isTiny } from "./ahead.ts";
import { barOf, isEligible } from "./filters.ts";
import { goesByKind, smallAheadSince } from "./small-jobs.ts";
import { classFor } from "../classes.ts";
import { pauseOf } from "../rates/key-pauses.ts";

export interface Recall {
  readonly worker: number;
  readonly job: number;
  readonly count: number;
}

/** Workers that are left alone for now. */
export interface ExemptWorkers {
  /** Workers with an unanswered recall. They get no second one. */
  readonly recalling: ReadonlySet<number>;
  /** Workers that just gave back attempts without being asked. They get no work. */
  readonly resting: ReadonlySet<number>;
}

export interface Recalled {
  /** Recalls that should be sent. */
  readonly recalls: readonly Recall[];
  /** The cluster time at which a turn must look for recalls again, or Infinity. */
  readonly recheckAt: number;
}

/** A recall takes two commits and records every attempt, so a shorter backlog finishes sooner on its current worker. */
const backlogMicrosMin = 20_000;

/** How often to check whether a retry that was sent ahead may go to an idle worker that it has avoided. */
const retryRecheckMs = 1_000;

/** `stuck` are classes with ready tasks that found no room. */
export function recallsFor(
  turn: Turn,
  stuck: readonly TaskClass[],
  { recalling, resting }: ExemptWorkers,
): Recalled {
  const { state, time } = turn;
  const busy = [...state.workers.values()].filter(
    (worker) => worker.aheadCount > 0 && worker.state === "active" && !recalling.has(worker.number),
  );
  if (busy.length === 0) return { recalls: [], recheckAt: Infinity };
  const recalls: Recall[] = [];
  const moving: Worker[] = [];
  const due: Worker[] = [];
  let recheckAt = Infinity;
  for (const worker of busy) {
    if (state.keyPauses.size > 0 && recallPaused(state, worker, recalls)) continue;
    const since = smallAheadSince(state, worker);
    if (since + limits.aheadAgeMs <= time) {
      recallSmall(state, worker, recalls);
      continue;
    }
    moving.push(worker);
    if (state.jobs.get(worker.ahead.at(-1)?.job ?? 0)?.retries)
      recheckAt = Math.min(recheckAt, time + retryRecheckMs);
    const until = keepsUntil(state, worker, since);
    if (until <= time) due.push(worker);
    recheckAt = Math.min(recheckAt, since + limits.aheadAgeMs, until > time ? until : Infinity);
  }
  makeWay(state, stuck, moving, recalls);
  balance(turn, due, resting, recalls);
  return { recalls, recheckAt };
}

/** Recalls the attempts whose key is paused (S11), and returns whether there are any. */
function recallPaused(state: State, worker: Worker, recalls: Recall[]): boolean {
  const before = recalls.length;
  for (const { job, count } of worker.ahead) {
    if (pauseOf(state, present(state.jobs.get(job), "job of attempts ahead")))
      recalls.push({ worker: worker.number, job, count });
  }
  return recalls.length > before;
}

/**
 * Recalls small jobs from a worker on which an attempt is taking long. They can start on any other worker that frees a
 * slot.
 */
function recallSmall(state: State, worker: Worker, recalls: Recall[]): void {
  worker.ends.stalled = true;
  for (const { job, count } of worker.ahead) {
    if (goesByKind(present(state.jobs.get(job), "job of attempts ahead")))
      recalls.push({ worker: worker.number, job, count });
  }
}

/**
 * The time until which a worker keeps its backlog although others are idle, or 0. A short backlog of tiny tasks
 * or small jobs is kept until its outcomes are overdue. If it is still there then, a task has turned out long.
 */
function keepsUntil(state: State, worker: Worker, smallSince: number): number {
  const range = worker.ranges.at(-1);
  const job = range && state.jobs.get(range.job);
  if (!range || !job) return 0;
  const isSmall = goesByKind(job) && smallSince < Infinity;
  if (!isSmall && !isTiny(job)) return 0;
  const slots = isSmall ? worker.activeCount : (worker.active.get(job.number) ?? 0);
  if (worker.aheadCount * averageMicros(job) > slots * backlogMicrosMin) return 0;
  if (isSmall) return smallSince + limits.aheadMs;
  const last = range.first + range.count - 1;
  const isThere =
    stateOf(job.tasks, last) === taskState.assigned && workerOf(job.tasks, last) === worker.number;
  return isThere ? sinceOf(job, last) + overdueMs(worker, job) : 0;
}

/** A busy leader records at least this many outcomes per millisecond. */
const outcomesPerMs = 100;

/**
 * A worker's outcomes queue up with those of the job's other workers. With many workers that can be seconds of work
 * for the leader, and recalling the backlogs that only seem stuck would add to it. The peak since the order counts,
 * because the leader sends later orders before it reads these outcomes, and the wait must not shrink as they arrive.
 */
function overdueMs(worker: Worker, { tasks }: Job): number {
  const assigned = tasks.counts[taskState.assigned] ?? 0;
  const elsewhere = assigned - worker.activeCount - worker.aheadCount;
  worker.assignedElsewhere = Math.max(worker.assignedElsewhere, elsewhere);
  return Math.max(limits.aheadMs, Math.floor(worker.assignedElsewhere / outcomesPerMs));
}

/** Recalls attempts that block higher-priority tasks in the same queue. Long attempts yield in more cases. */
function makeWay(
  state: State,
  stuck: readonly TaskClass[],
  busy: readonly Worker[],
  recalls: Recall[],
): void {
  if (stuck.length + state.copiesWanted + state.reserved.size + state.asleep.size === 0) return;
  for (const worker of busy) {
    const replicaWaits = state.reserved.get(worker.number)?.queue === servicesQueue;
    // A thousand small jobs may be ahead. Those of one class have the same verdict.
    let stays = "";
    for (const { job: number, count } of worker.ahead) {
      const job = present(state.jobs.get(number), "job of attempts ahead");
      const isPlain = job.flow === null && job.data === null;
      if (isPlain && job.classKey === stays) continue;
      if (replicaWaits || isRecalled(state, job, worker, stuck))
        recalls.push({ worker: worker.number, job: number, count });
      else if (isPlain) stays = job.classKey;
    }
  }
}

/** For each idle worker, recalls half of a backlog that it could take over from a busy worker. */
function balance(
  turn: Turn,
  busy: readonly Worker[],
  resting: ReadonlySet<number>,
  recalls: Recall[],
): void {
  const { state } = turn;
  const recalled = new Set(recalls.map(({ worker }) => worker));
  // Longest backlog first. The sort is stable, so ties stay in order of worker number.
  const from = busy
    .filter(({ number }) => !recalled.has(number))
    .toSorted((a, b) => b.aheadCount - a.aheadCount);
  let next = 0;
  let checks = 2_000;
  for (const helper of state.workers.values()) {
    const idles = helper.state === "active" && helper.term === state.term;
    if (!idles || helper.aheadCount > 0 || resting.has(helper.number)) continue;
    const worker = from[next];
    const run = worker?.ahead[worker.ahead.length - 1];
    if (!worker || !run) return;
    const job = present(state.jobs.get(run.job), `job ${run.job}`);
    if (!couldHelp(turn, job, worker, helper)) {
      if (job.retries || getsOneAhead(state, job))
        checks -= helpAnother(turn, helper, { from, next, checks }, recalls);
      continue;
    }
    recalls.push(...laterHalf(state, worker, job, helper));
    next++;
  }
}

/** Half of the last runs on the worker that are in the class of `last`, so that one helper can take them all. */
function laterHalf(state: State, { number, ahead }: Worker, last: Job, helper: Worker): Recall[] {
  const other = ahead.findLastIndex(({ job }) => state.jobs.get(job)?.classKey !== last.classKey);
  const runs = ahead.slice(other + 1);
  const backlog = runs.reduce((sum, { count }) => sum + count, 0);
  let left = takenBy(helper, last, backlog);
  const recalls: Recall[] = [];
  for (const { job, count } of runs.toReversed()) {
    if (left <= 0) break;
    recalls.push({ worker: number, job, count: Math.min(count, left) });
    left -= count;
  }
  return recalls;
}

/**
 * The longest backlog may stay for hours if its tasks are long, and must not hide the others from a worker that
 * cannot help with it. A worker that is helped leaves `from`. Returns the number of workers checked.
 */
function helpAnother(
  turn: Turn,
  helper: Worker,
  {
    from,
    next,
    checks,
  }: { readonly from: Worker[]; readonly next: number; readonly checks: number },
  recalls: Recall[],
): number {
  const others = from.slice(next + 1, next + 1 + checks);
  for (const [i, worker] of others.entries()) {
    const { number, ahead } = worker;
    const run = present(ahead.at(-1), "attempts ahead");
    const job = present(turn.state.jobs.get(run.job), `job ${run.job}`);
    if (!couldHelp(turn, job, worker, helper)) continue;
    recalls.push({ worker: number, job: run.job, count: takenBy(helper, job, run.count) });
    from.splice(next + 1 + i, 1);
    return i + 1;
  }
  return others.length;
}

/** A helper takes half of a backlog. A hosted one gets little ahead, so it takes no more than it can start. */
function takenBy(helper: Worker, job: Job, backlog: number): number {
  const half = Math.ceil(backlog / 2);
  return helper.hosted ? fitCount(helper, job, half) : half;
}

function couldHelp({ state, time }: Turn, job: Job, busy: Worker, helper: Worker): boolean {
  // An open permit may be left empty for a class that waits (S9).
  const room = state.classes.size > 0 ? freeSlots(helper, job, 1) : fitCount(helper, job, 1);
  if (room === 0) return false;
  const own = classFor(state, job);
  if (own.ready > 0 || !isEligible(state, job, own, helper)) return false;
  return !job.retries || !barOf(state, job, lastSent(job, busy), helper, time);
}

/** The task that a recall takes first. If that task avoids the helper, it would only be sent back to the same worker. */
function lastSent({ number, tasks }: Job, worker: Worker): number {
  for (const { job, first, count } of worker.ranges.toReversed()) {
    for (let task = first + count - 1; job === number && task >= first; task--) {
      if (stateOf(tasks, task) === taskState.assigned && workerOf(tasks, task) === worker.number)
        return task;
    }
  }
  return -1;
}
