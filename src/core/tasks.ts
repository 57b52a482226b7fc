// The state transitions of a task. Every change to a column goes through this file, so that counts, classes,
// queues, accounting, and the digest always agree with the columns.
//
//   waiting ─▶ ready ─▶ assigned ─▶ succeeded | failed | cancelled (terminating until the attempt is over)
//                ▲  ◀──── backoff ◀──┘

import { taskState } from "../protocol/model.ts";
import type { WorkerNumber } from "../protocol/ids.ts";
import { loanOf } from "./flows/loans.ts";
import { memberOf, setStatus } from "./batching/members.ts";
import { book, bookBorrower, unbook } from "./accounting.ts";
import { readyAssigned, readyChanged } from "./classes.ts";
import {
  attemptOf,
  sinceOf,
  growColumns,
  isTerminating,
  runColumns,
  stateOf,
  sumTask,
  workerOf,
  bytesOfColumns,
  oneTask,
  ownColumns,
} from "./columns.ts";
import { assert, broken, present } from "./invariants.ts";
import { isHeld } from "./flows/held.ts";
import { flowOf } from "./flows/families.ts";
import { endOverdue } from "./hosted/overdue.ts";
import { dropInput, partOf } from "./parts.ts";
import { setSaves } from "./saves/replace.ts";
import { stopWaiting } from "./flows/sleep.ts";
import { countStarts, isThrottled } from "./rates/rates.ts";
import { addTasksOn } from "./on-worker.ts";
import { keyChanged } from "./open-jobs.ts";
import { sumKey } from "./sums.ts";
import type { Job, RunColumns, State, Worker } from "./state.ts";
import { beginBackoff, endBackoff } from "./wall-waits.ts";
import { countPhase } from "./jobs/phases.ts";
import { noteUnderway } from "./jobs/underway.ts";
import { dropSteps, endSteps, enterSuspension, leaveSuspension } from "./steps/hold.ts";
import { isUnstartedEnd, markUndoDue, noteUndoReady } from "./undos/due.ts";
import { countTasks } from "./footprint.ts";
import { overtakePredecessors } from "./settling/successors.ts";
import { pinByAttempt } from "./apps/pins.ts";
import { forgetRetry, noteRetryReady } from "./retries/history.ts";
import { isParked } from "./parking/parking.ts";
import { forgetRefusals } from "./parking/records.ts";
import { releaseHolds } from "./call-limits/holds.ts";

/** Appends tasks to the job, either ready or waiting. */
export function addTasks(state: State, job: Job, added: number, areReady: boolean): void {
  countTasks(state, job, added);
  const first = job.tasks.count;
  const to = areReady ? taskState.ready : taskState.waiting;
  if (job.tasks.shared && first + added === 1 && added === 1) {
    countPhase(job, -1);
    job.tasks = oneTask(areReady);
    countPhase(job, 1);
  } else {
    growColumns(ownColumns(job), added);
    job.tasks.state.fill(to, first, first + added);
    count(job, to, added);
  }
  present(state.queues.get(job.spec.queue), "queue").waiting += added;
  if (areReady) becameReady(state, job, first, added);
  for (let task = first; task < first + added; task++) sumTask(job, task, 1);
}

/** Waiting or backed-off tasks in the range become ready, unless they are parked. `isBack`: they have had their tenant's turn. */
export function wake(state: State, job: Job, first: number, count: number, isBack = false): number {
  let woken = 0;
  for (let task = first; task < first + count; task++) {
    const before = stateOf(job.tasks, task);
    if (before !== taskState.waiting && before !== taskState.backoff) continue;
    if (job.parking && isParked(job, task)) continue;
    if (job.spec.batch && memberOf(state, job, task)?.batch.run) continue;
    if (job.steps) leaveSuspension(state, job, task);
    move(job, task, before, taskState.ready);
    // A suspension or a hold has no end time, so the start of the wait for a worker is known only now.
    if (attemptOf(job.tasks, task) > 0 && !job.spec.serves)
      runOf(state, job).since[task] = state.time - job.createdTime;
    if (job.retries) noteRetryReady(state, job, task, !isBack);
    woken++;
  }
  becameReady(state, job, first, woken, isBack);
  return woken;
}

/** Sets the end of a backoff that has no timer yet. If that time has passed, the task keeps its turn. */
export function resumeAt(state: State, job: Job, task: number, until: number): void {
  if (until <= state.time) return void wake(state, job, task, 1, true);
  runOf(state, job).since[task] = until - job.createdTime;
  endBackoff(job, task);
  beginBackoff(state, job, task, until);
}

/**
 * Holds a task that is not running: it enters a backoff without an end time, and keeps the reason for its failure (F9).
 */
export function startHold(state: State, job: Job, task: number, reason: number): void {
  const before = stateOf(job.tasks, task);
  if (before >= taskState.assigned) broken(`task ${job.id}/${task} cannot be held`);
  if (!isHeld(job, task)) countHeld(job, 1);
  setReason(state, job, task, reason);
  move(job, task, before, taskState.backoff);
  if (before === taskState.ready)
    readyChanged(state, job, -1, job.tasks.counts[taskState.ready] ?? 0);
  const member = memberOf(state, job, task);
  if (member) setStatus(state, member, "done");
}

/** A ready task goes into a backoff without a timer, in which it is parked (Q31). */
export function setAside(state: State, job: Job, task: number): void {
  if (stateOf(job.tasks, task) !== taskState.ready) broken(`task ${job.id}/${task} is not ready`);
  move(job, task, taskState.ready, taskState.backoff);
  readyChanged(state, job, -1, job.tasks.counts[taskState.ready] ?? 0);
}

/** A held task becomes ready. */
export function endHold(state: State, job: Job, task: number): void {
  countHeld(job, -1);
  setReason(state, job, task, 0);
  wake(state, job, task, 1);
}

function countHeld(job: Job, change: 1 | -1): void {
  countPhase(job, -1);
  flowOf(job).held += change;
  countPhase(job, 1);
}

function setReason(state: State, job: Job, task: number, reason: number): void {
  const run = runOf(state, job);
  sumTask(job, task, -1);
  run.reason[task] = reason;
  sumTask(job, task, 1);
}

/** Turns an unused task of a service's version into a replica that waits for a worker. */
export function wantTask(state: State, job: Job, task: number): void {
  wake(state, job, task, 1);
  runOf(state, job).since[task] = state.time - job.createdTime;
}

/** Returns a task that is not running to the state `waiting`. For a replica, that frees its number. */
export function freeTask(state: State, job: Job, task: number): void {
  const before = stateOf(job.tasks, task);
  const isIdle = before === taskState.ready || before === taskState.backoff;
  assert(isIdle, `task ${job.id}/${task} cannot be freed`);
  move(job, task, before, taskState.waiting);
  if (before === taskState.ready)
    readyChanged(state, job, -1, job.tasks.counts[taskState.ready] ?? 0);
  state.touched.jobs.add(job.number);
}

/** Starts the queue timeout of the ready tasks in the range that have had no attempt yet. */
export function noteReady(state: State, job: Job, first: number, count: number): void {
  const run = runOf(state, job);
  for (let task = first; task < first + count; task++) {
    if (stateOf(job.tasks, task) !== taskState.ready || run.attempt[task] !== 0) continue;
    run.since[task] = state.time - job.createdTime;
  }
}

/** How long a ready task has been ready. Before its first attempt, that is unknown for one with dependencies. */
export function readyForMs(state: State, job: Job, task: number): number | null {
  if (attemptOf(job.tasks, task) > 0) return Math.max(0, state.time - sinceOf(job, task));
  if (job.pairedWith.length > 0 || job.spec.after.length > 0) return null;
  const created = partOf(job, task)?.createdTime ?? job.createdTime;
  return Math.max(0, state.time - Math.max(created, job.wakeTime));
}

/** Assigns a range to a worker. All its tasks must be ready and have the same latest attempt. */
export function assign(
  state: State,
  job: Job,
  range: { readonly first: number; readonly count: number; readonly attempt: number },
  worker: Worker,
): void {
  const run = runOf(state, job);
  const since = state.time - job.createdTime;
  for (let task = range.first; task < range.first + range.count; task++) {
    if (job.tasks.state[task] !== taskState.ready) broken(`task ${job.id}/${task} is not ready`);
    const isNew = range.attempt > (run.attempt[task] ?? 0);
    if (!isNew) broken(`attempt ${range.attempt} of ${job.id}/${task} is not new`);
    sumTask(job, task, -1);
    job.tasks.state[task] = taskState.assigned;
    run.attempt[task] = range.attempt;
    run.worker[task] = worker.number;
    run.fence[task] = state.index;
    run.since[task] = since;
    sumTask(job, task, 1);
  }
  count(job, taskState.assigned, range.count, taskState.ready);
  readyAssigned(state, job, range.count, job.tasks.counts[taskState.ready] ?? 0);
  const queue = present(state.queues.get(job.spec.queue), "queue");
  queue.assigned += range.count;
  queue.waiting -= range.count;
  if (job.spec.batch && memberOf(state, job, range.first)) startMembers(state, job, range);
  else {
    useKey(state, job, range.count);
    if (isThrottled(queue, job)) countStarts(state, queue, job, range.count);
    if (worker.loans && loanOf(worker, job)?.task === range.first) bookBorrower(state, worker, job);
    else book(state, worker, job, range.count);
  }
  addTasksOn(state, worker, { job: job.number, first: range.first, count: range.count });
  if (job.parking) state.parking.due.add(job);
  job.attempts += range.count;
  state.totals.attempts += range.count;
  if (job.startedWall === 0) {
    job.startedWall = state.wall;
    overtakePredecessors(state, job);
  }
  touch(state, job, worker);
}

/** Starts the members of an input batch, which has already taken one permit and the limits for all of them. */
function startMembers(state: State, job: Job, { first, count }: { first: number; count: number }) {
  for (let task = first; task < first + count; task++)
    setStatus(state, present(memberOf(state, job, task), "a member"), "running");
}

/**
 * Moves an assigned task to backoff, or to ready if `until` has passed. The worker is not notified. A member of a batch
 * stays in backoff until the attempts of the others are over too.
 */
export function unassign(state: State, job: Job, task: number, until: number): void {
  if (job.spec.batch && memberOf(state, job, task))
    return takeBack(state, job, { first: task, count: 1, to: taskState.backoff, since: until });
  if (until <= state.time) {
    unassignRange(state, job, task, 1);
    return;
  }
  takeBack(state, job, { first: task, count: 1, to: taskState.backoff, since: until });
  beginBackoff(state, job, task, until);
}

/** Moves an assigned task to a backoff that has no timer. The end of one of its waits wakes it (Q5). */
export function suspend(state: State, job: Job, task: number): void {
  takeBack(state, job, { first: task, count: 1, to: taskState.backoff, since: state.time });
  enterSuspension(state, job, task);
}

/** Moves an assigned task to a backoff that a raise of its job's memory ends. */
export function awaitMemory(state: State, job: Job, task: number): void {
  takeBack(state, job, { first: task, count: 1, to: taskState.backoff, since: state.time });
}

/** Makes a range of assigned tasks ready again. The range can be very large when a worker is lost. */
export function unassignRange(state: State, job: Job, first: number, many: number): void {
  if (job.spec.batch && (many > 1 || memberOf(state, job, first))) {
    for (let task = first; task < first + many; task++) unassign(state, job, task, state.time);
    return;
  }
  takeBack(state, job, { first, count: many, to: taskState.ready, since: state.time });
  becameReady(state, job, first, many, true);
}

/** The attempt of a gang's member is over, and its task waits for the rest of the round (R5). */
export function awaitRound(state: State, job: Job, task: number): void {
  takeBack(state, job, { first: task, count: 1, to: taskState.waiting, since: state.time });
}

/** Moves all tasks of a gang from waiting to backoff, or to ready if `until` has passed. */
export function backOffAll(state: State, job: Job, until: number): void {
  if (until <= state.time) return void wake(state, job, 0, job.tasks.count);
  for (let task = 0; task < job.tasks.count; task++) {
    move(job, task, taskState.waiting, taskState.backoff);
    runOf(state, job).since[task] = until - job.createdTime;
    beginBackoff(state, job, task, until);
  }
}

function takeBack(
  state: State,
  job: Job,
  range: {
    readonly first: number;
    readonly count: number;
    readonly to: number;
    readonly since: number;
  },
): void {
  const run = runOf(state, job);
  const since = range.since - job.createdTime;
  for (let task = range.first; task < range.first + range.count; task++) {
    if (job.tasks.state[task] !== taskState.assigned)
      broken(`task ${job.id}/${task} is not assigned`);
    if (job.flow !== null) stopWaiting(state, job, task);
    endAttempt(state, job, task);
    sumTask(job, task, -1);
    job.tasks.state[task] = range.to;
    run.worker[task] = 0;
    run.since[task] = since;
    sumTask(job, task, 1);
    if (job.retries && range.to === taskState.ready) noteRetryReady(state, job, task, false);
  }
  count(job, range.to, range.count, taskState.assigned);
  const queue = present(state.queues.get(job.spec.queue), "queue");
  queue.assigned -= range.count;
  queue.waiting += range.count;
  const member = job.spec.batch && memberOf(state, job, range.first);
  if (member) setStatus(state, member, member.status === "answered" ? "done" : "pending");
  else useKey(state, job, -range.count);
  state.jobs.markDue(job.number);
  state.touched.jobs.add(job.number);
}

/**
 * Ends a task. Unless `attemptOver` is set, an assigned attempt keeps holding its amounts until the worker
 * reports that it is over (K6).
 */
export function endTask(
  state: State,
  job: Job,
  task: number,
  end: { readonly state: 4 | 5 | 6; readonly reason: number; readonly attemptOver: boolean },
): void {
  const before = stateOf(job.tasks, task);
  if (before >= taskState.succeeded) broken(`task ${job.id}/${task} has already ended`);
  const terminating = before === taskState.assigned && !end.attemptOver;
  const isUndone = end.state !== taskState.succeeded && markUndoDue(state, job, task);
  if (isUndone && !isUnstartedEnd(end.reason)) pinByAttempt(state, job, task, end.reason);
  if (job.parking) forgetRefusals(state, job, task);
  if (job.steps) endSteps(state, job, task, terminating);
  if (job.flow !== null) leaveFlow(state, job, task);
  endBackoff(job, task);
  if (job.retries) forgetRetry(state, job, task);
  if (job.saves) setSaves(state, job, task, []);
  const queue = present(state.queues.get(job.spec.queue), "queue");
  if (before === taskState.assigned) queue.assigned--;
  else queue.waiting--;
  const member = job.spec.batch && memberOf(state, job, task);
  if (before === taskState.assigned && end.attemptOver) {
    endAttempt(state, job, task);
    if (!member) useKey(state, job, -1);
  }
  if (member && !terminating) setStatus(state, member, "done");
  const run = end.reason === 0 ? job.tasks.run : runOf(state, job);
  sumTask(job, task, -1);
  ownColumns(job).state[task] = terminating ? end.state | taskState.terminating : end.state;
  if (run !== null) run.reason[task] = end.reason;
  sumTask(job, task, 1);
  count(job, end.state, 1, before);
  if (terminating) {
    job.tasks.terminating++;
    queue.terminating++;
  }
  if (before === taskState.ready)
    readyChanged(state, job, -1, job.tasks.counts[taskState.ready] ?? 0);
  if (end.state === taskState.succeeded) state.totals.succeeded++;
  else if (end.state === taskState.failed) state.totals.failed++;
  // The tasks of a service's version end only when that version is dropped, so they do not count as cancelled work.
  else if (!job.spec.serves) state.totals.cancelled++;
  if (isUndone) noteUndoReady(state, job, task);
  else if (member) member.holdsInput = true;
  else dropInput(state, job, task);
  state.touched.jobs.add(job.number);
}

/** Called when an attempt no longer runs, or its worker is lost. */
function endAttempt(state: State, job: Job, task: number): void {
  endOverdue(state, job, task);
  // A batch keeps its limits until all of its attempts are over.
  if (state.ledger.holds.size > 0 && !memberOf(state, job, task))
    releaseHolds(state, job.number, task);
}

/** Called just before a task ends. It is no longer asleep or held, and its children become orphans (F3). */
function leaveFlow(state: State, job: Job, task: number): void {
  const flow = flowOf(job);
  stopWaiting(state, job, task);
  if (isHeld(job, task)) countHeld(job, -1);
  const family = flow.families.get(task);
  if (family) state.orphans.add(family);
}

/** Frees the amounts held by the attempt of an ended task. */
export function release(state: State, job: Job, task: number, worker: Worker): void {
  assert(isTerminating(job.tasks, task), `task ${job.id}/${task} holds nothing`);
  endAttempt(state, job, task);
  if (job.steps) dropSteps(state, job, task);
  sumTask(job, task, -1);
  job.tasks.state[task] = stateOf(job.tasks, task);
  sumTask(job, task, 1);
  job.tasks.terminating--;
  present(state.queues.get(job.spec.queue), "queue").terminating--;
  const member = memberOf(state, job, task);
  if (member) setStatus(state, member, "done");
  else {
    useKey(state, job, -1);
    unbook(state, worker, job, 1);
  }
  if (job.steps) noteUndoReady(state, job, task);
  touch(state, job, worker);
}

/** The greatest value that the column of failures holds. */
const failuresCountedMax = 0xffff;

/** Counts a failure against the task's allowed attempts. */
export function chargeFailure(state: State, job: Job, task: number): void {
  const run = runOf(state, job);
  // The column would wrap to 0, which would restart the backoff of an undo with unlimited attempts.
  if (job.spec.undoOf && run.failures[task] === failuresCountedMax) return;
  sumTask(job, task, -1);
  run.failures[task] = (run.failures[task] ?? 0) + 1;
  sumTask(job, task, 1);
}

/** Each step has its own attempts, so the task's records decide how many failures count (Q3). */
export function setFailures(state: State, job: Job, task: number, failures: number): void {
  if ((job.tasks.run?.failures[task] ?? 0) === failures) return;
  const run = runOf(state, job);
  sumTask(job, task, -1);
  run.failures[task] = failures;
  sumTask(job, task, 1);
}

/** Whether this exact attempt is assigned to this worker. */
export function isCurrent(job: Job, task: number, attempt: number, worker: WorkerNumber): boolean {
  return (
    stateOf(job.tasks, task) === taskState.assigned &&
    attemptOf(job.tasks, task) === attempt &&
    workerOf(job.tasks, task) === worker
  );
}

/** Whether the task has ended and this exact attempt still holds its amounts. */
export function isTerminatingAttempt(
  job: Job,
  task: number,
  attempt: number,
  worker: WorkerNumber,
): boolean {
  return (
    isTerminating(job.tasks, task) &&
    attemptOf(job.tasks, task) === attempt &&
    workerOf(job.tasks, task) === worker
  );
}

export function touch(state: State, job: Job, worker: Worker): void {
  state.touched.jobs.add(job.number);
  state.touched.workers.add(worker.number);
}

/** The job's run columns. They are allocated, and added to `state.bytes`, on first use. */
function runOf(state: State, job: Job): RunColumns {
  if (job.tasks.run !== null) return job.tasks.run;
  state.bytes -= bytesOfColumns(job);
  countTasks(state, job, -job.tasks.count);
  const run = runColumns(ownColumns(job));
  countTasks(state, job, job.tasks.count);
  state.bytes += bytesOfColumns(job);
  noteUnderway(state, job);
  return run;
}

function becameReady(state: State, job: Job, first: number, added: number, isBack = false): void {
  if (added === 0) return;
  if (job.parking) state.parking.due.add(job);
  if (job.gang && job.gang.since < 0) job.gang.since = state.time;
  job.tasks.readyFrom = Math.min(job.tasks.readyFrom, first);
  readyChanged(state, job, added, job.tasks.counts[taskState.ready] ?? 0, isBack);
  state.touched.jobs.add(job.number);
}

function move(job: Job, task: number, from: number, to: number): void {
  endBackoff(job, task);
  sumTask(job, task, -1);
  ownColumns(job).state[task] = to;
  sumTask(job, task, 1);
  count(job, to, 1, from);
}

/** Counts tasks that enter the state `to`. Unless they are new, they leave the state `from`. */
function count(job: Job, to: number, tasks: number, from?: number): void {
  const { counts } = job.tasks;
  countPhase(job, -1);
  if (from !== undefined) counts[from] = (counts[from] ?? 0) - tasks;
  counts[to] = (counts[to] ?? 0) + tasks;
  countPhase(job, 1);
}

export function useKey(state: State, job: Job, change: number): void {
  if (job.spec.concurrency === null) return;
  const { key, hold } = job.spec.concurrency;
  const use = present(state.concurrency.get(key), "concurrency key");
  sumKey(state, key, use, -1);
  use.active += change;
  if (hold && change > 0) use.isExclusive = true;
  sumKey(state, key, use, 1);
  keyChanged(state, key);
}
