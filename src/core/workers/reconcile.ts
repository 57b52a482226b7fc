// Compares the attempts that a registering worker holds with the state (W2, W3). Missing attempts are sent
// again, and unexpected ones are killed. If the worker no longer holds the attempt of an ended task, its
// amounts are released. A replica that is stopping counts as ended, although its task continues (V6).
// So does a member of a gang whose round is broken (R6).

import { attemptOf, isTerminating } from "../columns.ts";
import { jobNumbered, present } from "../invariants.ts";
import { isBroken } from "../gangs/ends.ts";
import { memberLeft } from "../gangs/reports.ts";
import { tasksOn } from "../on-worker.ts";
import type { Answer } from "../refusal.ts";
import { isCurrent } from "../tasks.ts";
import type { Job, State, TaskRange, Worker } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { replicaStopped } from "../services/replica-ends.ts";
import { runningRecord, serviceOf } from "../services/service-record.ts";
import { giveBack } from "../jobs/give-back.ts";
import { isNewEnough } from "../placement/filters.ts";
import { isOnTrialElsewhere } from "../parking/parking.ts";
import { blockingLoss } from "../lost-commits/exposure.ts";

export interface HeldRange {
  readonly job: number;
  readonly first: number;
  readonly count: number;
  readonly attempt: number;
}

export interface Reconciliation {
  /** Attempts that are superseded, cancelled, or part of an unknown job. */
  readonly kill: HeldRange[];
  /** Attempts that are assigned to the worker but that it does not hold. They keep their numbers. */
  readonly resend: (HeldRange & { readonly fence: number })[];
}

export function reconcile(
  state: State,
  worker: Worker,
  held: readonly HeldRange[],
): Reconciliation {
  const kill: HeldRange[] = [];
  const kept = new Map<number, Set<number>>();
  for (const range of held) {
    const job = state.jobs.get(range.job);
    if (!job) {
      kill.push(range);
      continue;
    }
    const tasks = kept.get(range.job) ?? new Set<number>();
    kept.set(range.job, tasks);
    for (let task = range.first; task < range.first + range.count; task++) {
      const runs = isCurrent(job, task, range.attempt, worker.number);
      if (runs && !mustStop(state, job, task)) tasks.add(task);
      else kill.push({ job: range.job, first: task, count: 1, attempt: range.attempt });
    }
  }
  return { kill, resend: missing(state, worker, kept) };
}

/** Whether the task's attempt has been cancelled, and holds its amounts only until it is over. */
function mustStop(state: State, job: Job, task: number): boolean {
  const service = serviceOf(state, job);
  if (service) return runningRecord(service, job, task)?.state === "stopping";
  return isTerminating(job.tasks, task) || isBroken(job);
}

function missing(
  state: State,
  worker: Worker,
  kept: ReadonlyMap<number, ReadonlySet<number>>,
): Reconciliation["resend"] {
  const resend: Reconciliation["resend"] = [];
  for (const range of tasksOn(state, worker)) {
    const job = present(state.jobs.get(range.job), `job ${range.job}`);
    missingOf(state, job, range, kept.get(range.job) ?? none, resend);
  }
  // Attempts run in the order sent, so the oldest assignment is resent first.
  return resend.toSorted((a, b) => a.fence - b.fence);
}

const none: ReadonlySet<number> = new Set();

function missingOf(
  state: State,
  job: Job,
  range: TaskRange,
  kept: ReadonlySet<number>,
  resend: Reconciliation["resend"],
): void {
  const run = job.tasks.run;
  if (run === null) return;
  for (let task = range.first; task < range.first + range.count; task++) {
    if (mustStop(state, job, task) || kept.has(task)) continue;
    const attempt = run.attempt[task] ?? 0;
    const fence = run.fence[task] ?? 0;
    const last = resend[resend.length - 1];
    const follows = last?.job === job.number && last.first + last.count === task;
    if (follows && last.attempt === attempt && last.fence === fence) {
      resend[resend.length - 1] = { ...last, count: last.count + 1 };
    } else resend.push({ job: job.number, first: task, count: 1, attempt, fence });
  }
}

export interface ReleaseForgottenRequest {
  readonly kind: "releaseForgotten";
  readonly worker: number;
  readonly incarnation: string;
  readonly held: readonly HeldRange[];
}

/** Releases the attempts of ended tasks that the worker no longer holds. */
export function releaseForgotten(turn: Turn, request: ReleaseForgottenRequest): Answer {
  const { state } = turn;
  const worker = state.workers.get(request.worker);
  if (!worker || worker.info.incarnation !== request.incarnation) return { ok: true };
  const over = new Map<number, number[]>();
  for (const { job, task, attempt } of forgotten(state, worker, request.held)) {
    const tasks = over.get(job);
    const found = present(state.jobs.get(job), `job ${job}`);
    if (isBroken(found)) memberLeft(turn, found, task, "roundOver");
    else if (!isTerminating(found.tasks, task))
      replicaStopped(turn, worker.number, found, { task, attempt });
    else if (tasks) tasks.push(task);
    else over.set(job, [task]);
  }
  for (const [job, tasks] of over) {
    emit(turn, { kind: "released", v: 1, job, worker: worker.number, tasks });
  }
  const hasOpenLoss = state.losses.known.some(({ isAcknowledged }) => !isAcknowledged);
  if (worker.info.app || hasOpenLoss) withdrawMissing(turn, worker, request.held);
  return { ok: true };
}

/** A missing order must not be sent again if the worker has loaded an older version (U11), or a commit loss holds its job back (X31). */
function withdrawMissing(turn: Turn, worker: Worker, held: readonly HeldRange[]): void {
  const { state, time } = turn;
  for (const range of reconcile(state, worker, held).resend) {
    const job = jobNumbered(state, range.job);
    const isWrongCode =
      worker.info.app &&
      (!isNewEnough(state, job, worker, time) || isOnTrialElsewhere(job, worker));
    if (isWrongCode || blockingLoss(state, job)) giveBack(turn, worker, range);
  }
}

/** The attempts of ended tasks that hold amounts according to the state, but that the worker does not list. */
export function forgotten(
  state: State,
  worker: Worker,
  held: readonly HeldRange[],
): { readonly job: number; readonly task: number; readonly attempt: number }[] {
  const found: { job: number; task: number; attempt: number }[] = [];
  for (const { job: number, first, count } of tasksOn(state, worker)) {
    const job = state.jobs.get(number);
    if (!job || (job.tasks.terminating === 0 && !job.spec.serves && !isBroken(job))) continue;
    for (let task = first; task < first + count; task++) {
      if (!mustStop(state, job, task)) continue;
      found.push({ job: number, task, attempt: attemptOf(job.tasks, task) });
    }
  }
  if (found.length === 0) return found;
  const listed = new Map<number, Set<number>>();
  for (const { job, first, count, attempt } of held) {
    const marks = listed.get(job) ?? new Set();
    listed.set(job, marks);
    for (let task = first; task < first + count; task++) marks.add(markOf(task, attempt));
  }
  return found.filter(({ job, task, attempt }) => !listed.get(job)?.has(markOf(task, attempt)));
}

/** Packs a task number and an attempt number into one number. Both are far below 2^26. */
function markOf(task: number, attempt: number): number {
  return attempt * 0x4000000 + task;
}
