// Gathers the ready tasks that may be batched together in one wait queue (R9). Placement sees only the first job of a wait queue,
// and only once the wait queue is due: it has a full batch, its oldest task has waited long enough, or a batch must restart.
//
// - A wait queue spans classes, so that retries and children fill the same batches as other jobs.
// - Whether a wait queue is due follows the leader's timers, so no entry may depend on it when it is applied.

import type { BatchSettings } from "../../protocol/model.ts";
import { attemptOf, peekFirstReady, sinceOf } from "../columns.ts";
import { present } from "../invariants.ts";
import { insertJob, makeWaitQueue, peekFront, removeJob, scanWaitQueue } from "../wait-queue.ts";
import { blockingLoss } from "../lost-commits/exposure.ts";
import { closeJob, openJob } from "../open-jobs.ts";
import { isPacked } from "../packing/scanned.ts";
import { partOf } from "../parts.ts";
import type { BatchWaitQueue, ScannedJob, State, TaskClass } from "../state.ts";
import { addTimer } from "../timers.ts";
import { memberOf } from "./members.ts";

/** Measured, without its key. */
const bytesPerWaitQueue = 420;

/** Used instead of `openJob` for a batched job. */
export function joinWaitQueue(state: State, own: TaskClass, job: ScannedJob): void {
  if (blockingLoss(state, job)) return openJob(state, own, job);
  const waitQueue = waitQueueFor(state, job);
  insertJob(waitQueue, job.number, job.ticket);
  show(state, waitQueue);
}

/** Used instead of `closeJob` for a batched job. */
export function leaveWaitQueue(state: State, own: TaskClass, job: ScannedJob): void {
  if (blockingLoss(state, job)) return closeJob(state, own, job);
  const waitQueue = waitQueueFor(state, job);
  removeJob(waitQueue, job.number, job.ticket);
  show(state, waitQueue);
}

/** Called after the job has joined or left its wait queue. */
export function countInWaitQueue(state: State, job: ScannedJob, change: number): void {
  const waitQueue = waitQueueFor(state, job);
  waitQueue.ready += change;
  if (waitQueue.ready === 0) {
    state.batching.waitQueues.delete(waitQueue.key);
    state.batching.waitQueueBytes -= bytesOf(waitQueue);
    return;
  }
  if (change > 0) setDue(state, waitQueue, Math.min(waitQueue.dueAt, dueTimeOf(state, job)));
  show(state, waitQueue);
}

/** Called when a batch has left the wait queue. The remaining tasks may be newer, in which case the queue waits again. */
export function renewWait(state: State, waitQueue: BatchWaitQueue): void {
  if (waitQueue.ready === 0 || isFull(state, waitQueue)) return;
  let dueAt = Infinity;
  for (const job of scanWaitQueue(waitQueue)) dueAt = Math.min(dueAt, dueTimeOf(state, job));
  setDue(state, waitQueue, dueAt);
  show(state, waitQueue);
}

export function fireWaitQueue(state: State, key: string, time: number): void {
  const waitQueue = state.batching.waitQueues.get(key);
  if (!waitQueue || waitQueue.dueAt > time) return;
  waitQueue.hasWaited = true;
  show(state, waitQueue);
}

export function armWaitQueues({ batching, timers }: State): void {
  for (const { key, dueAt, hasWaited } of batching.waitQueues.values())
    if (!hasWaited) addTimer(timers, { at: dueAt, kind: "inputBatch", key });
}

export function waitQueueOf({ batching }: State, job: ScannedJob): BatchWaitQueue | undefined {
  return batching.waitQueues.get(waitQueueKey(job));
}

/** The size and the wait follow the task's deploys. */
export function settingsOf({ definitions }: State, { kind }: ScannedJob): BatchSettings {
  const { task, batch } = kind.spec;
  return definitions.get(task)?.task.batch ?? present(batch, "the batch of a spec");
}

export function isDue(state: State, waitQueue: BatchWaitQueue): boolean {
  return waitQueue.hasWaited || isFull(state, waitQueue);
}

/** An ordered key has only one ready job, so there is nothing to wait for. */
function isFull(state: State, waitQueue: BatchWaitQueue): boolean {
  const first = peekFront(waitQueue);
  if (!first) return false;
  return (
    waitQueue.ready >= settingsOf(state, first).size || first.kind.spec.concurrency?.hold === true
  );
}

/** A batch has one permit, one concurrency key and one timeout, so its members must agree on these too. */
function waitQueueKey({ kind, spec }: ScannedJob): string {
  const { batch, batchKey, code, concurrency, tenant } = spec;
  const timeouts = code.kind === "app" && code.timeouts;
  const group = [batch?.keyFrom, batchKey, batch?.mixTenants ?? tenant];
  return (
    kind.keys.classKey + JSON.stringify([group, concurrency?.key, concurrency?.hold, timeouts])
  );
}

function waitQueueFor(state: State, job: ScannedJob): BatchWaitQueue {
  const key = waitQueueKey(job);
  const known = state.batching.waitQueues.get(key);
  if (known) return known;
  const waiting = { ready: 0, dueAt: Infinity, hasWaited: false, shown: 0, shownIn: undefined };
  const waitQueue: BatchWaitQueue = { ...makeWaitQueue(state), key, ...waiting, cost: undefined };
  state.batching.waitQueues.set(key, waitQueue);
  state.batching.waitQueueBytes += bytesOf(waitQueue);
  return waitQueue;
}

function bytesOf({ key }: BatchWaitQueue): number {
  return bytesPerWaitQueue + 2 * key.length;
}

function dueTimeOf(state: State, job: ScannedJob): number {
  const task = isPacked(job) ? 0 : peekFirstReady(job.tasks);
  return memberOf(state, job, task)
    ? 0
    : readySince(state, job, task) + settingsOf(state, job).waitMs;
}

/** The state does not know when a task's dependencies ended. */
function readySince({ time }: State, job: ScannedJob, task: number): number {
  if (isPacked(job)) return Math.max(job.createdTime, job.wakeTime);
  if (attemptOf(job.tasks, task) > 0) return sinceOf(job, task);
  if (job.spec.after.length > 0) return time;
  return Math.max(partOf(job, task)?.createdTime ?? 0, job.wakeTime);
}

function setDue({ time, timers }: State, waitQueue: BatchWaitQueue, at: number): void {
  if (at === waitQueue.dueAt) return;
  waitQueue.dueAt = at;
  waitQueue.hasWaited = at <= time;
  if (!waitQueue.hasWaited) addTimer(timers, { at, kind: "inputBatch", key: waitQueue.key });
}

function show(state: State, waitQueue: BatchWaitQueue): void {
  const first = isDue(state, waitQueue) ? peekFront(waitQueue) : undefined;
  if ((first?.number ?? 0) === waitQueue.shown) return;
  if (waitQueue.shownIn)
    closeJob(
      state,
      waitQueue.shownIn,
      present(state.jobs.peek(waitQueue.shown), "a job of a wait queue"),
    );
  waitQueue.shownIn = first && state.classes.get(first.apartKey ?? first.classKey);
  waitQueue.shown = first && waitQueue.shownIn ? first.number : 0;
  if (first && waitQueue.shownIn) openJob(state, waitQueue.shownIn, first);
}
