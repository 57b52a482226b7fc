// Maintains the jobs of a class that placement considers: all jobs without a concurrency key, and the first
// job of each key that has room. Jobs that wait for a full key therefore never block other jobs.
// A job that halts until it gets more memory is left out too, and so is one that a commit loss holds back (X31), or that
// placement has set aside for a limit (S20).

import { copyWaitQueue, insertJob, peekFront, removeJob } from "./wait-queue.ts";
import { blockingLoss } from "./lost-commits/exposure.ts";
import { isPacked } from "./packing/scanned.ts";
import { roomUnderKey } from "./settling/key-sharing.ts";
import type { KeyWaitQueue, ScannedJob, State, TaskClass } from "./state.ts";
import { dropJob, endInvitations, rouseKey } from "./call-limits/lanes.ts";

/** Called when the job gets its first ready task. */
export function openJob(state: State, own: TaskClass, job: ScannedJob): void {
  if (halts(job)) return;
  if (job.spec.concurrency === null)
    return blockingLoss(state, job) ? undefined : insertJob(own.open, job.number, job.ticket);
  const { key } = job.spec.concurrency;
  const waitQueue = waitQueueOf(state, own, key, waitQueueName(state, job));
  insertJob(waitQueue, job.number, job.ticket);
  if (waitQueue.admitted) insertJob(waitQueue.admitted, job.number, job.ticket);
  show(state, key, waitQueue);
}

/** Called when the job has no ready tasks left. */
export function closeJob(state: State, own: TaskClass, job: ScannedJob): void {
  if (halts(job)) return;
  const { jobs, invitations } = state.waiters;
  const isHidden = jobs.size > 0 && dropJob(state, job);
  if (invitations.size > 0) endInvitations(state, job.number, -1);
  if (job.spec.concurrency === null) {
    if (!isHidden && !blockingLoss(state, job)) removeJob(own.open, job.number, job.ticket);
    return;
  }
  const { key } = job.spec.concurrency;
  const waitQueue = waitQueueOf(state, own, key, waitQueueName(state, job));
  removeJob(waitQueue, job.number, job.ticket);
  if (waitQueue.admitted && !isHidden) removeJob(waitQueue.admitted, job.number, job.ticket);
  show(state, key, waitQueue);
  if (state.waiters.behindKeys.size > 0) rouseKey(state, key);
  if (waitQueue.size > 0) return;
  const waitQueues = state.keyWaitQueues.get(key) ?? [];
  if (waitQueues.length > 1)
    state.keyWaitQueues.set(key, waitQueues.toSpliced(waitQueues.indexOf(waitQueue), 1));
  else state.keyWaitQueues.delete(key);
}

/** Takes a job out of `open` that must wait for a limit. It stays in its key's wait queue, because tickets depend on that. */
export function hideJob(state: State, own: TaskClass, job: ScannedJob): void {
  if (job.spec.concurrency === null) return removeJob(own.open, job.number, job.ticket);
  const { key } = job.spec.concurrency;
  const waitQueue = waitQueueOf(state, own, key, waitQueueName(state, job));
  removeJob((waitQueue.admitted ??= copyWaitQueue(waitQueue)), job.number, job.ticket);
  show(state, key, waitQueue);
}

export function unhideJob(state: State, own: TaskClass, job: ScannedJob): void {
  if (job.spec.concurrency === null) return insertJob(own.open, job.number, job.ticket);
  const { key } = job.spec.concurrency;
  const waitQueue = waitQueueOf(state, own, key, waitQueueName(state, job));
  if (waitQueue.admitted) insertJob(waitQueue.admitted, job.number, job.ticket);
  show(state, key, waitQueue);
}

/** Called when the key's limit, its number of active attempts, its holder, its pause, or its wait for a rate has changed. */
export function keyChanged(state: State, key: string): void {
  const waitQueues = state.keyWaitQueues.get(key);
  if (waitQueues) for (const waitQueue of waitQueues) show(state, key, waitQueue);
  if (state.waiters.behindKeys.size > 0) rouseKey(state, key);
}

/**
 * The holder of a key must not queue behind the plain jobs that wait for it (F14), and no job may queue behind a job
 * that a commit loss holds back. A held-back job still needs a wait queue, because tenants' tickets are derived from
 * the wait queues and must not depend on a commit loss.
 */
function waitQueueName(state: State, job: ScannedJob): KeyWaitQueue["name"] {
  if (blockingLoss(state, job)) return "lost";
  return job.spec.concurrency?.hold ? "held" : "plain";
}

function waitQueueOf(
  state: State,
  own: TaskClass,
  key: string,
  name: KeyWaitQueue["name"],
): KeyWaitQueue {
  const waitQueues = state.keyWaitQueues.get(key) ?? [];
  const known = waitQueues.find((one) => one.own === own && one.name === name);
  if (known) return known;
  const { jobs } = state;
  const waitQueue = {
    jobs,
    blocks: [],
    tickets: null,
    size: 0,
    name,
    own,
    shown: 0,
    shownTicket: 0,
  };
  // There may be a key for each job, and `concat` reserves no spare room.
  state.keyWaitQueues.set(key, waitQueues.concat(waitQueue));
  return waitQueue;
}

function show(state: State, key: string, waitQueue: KeyWaitQueue): void {
  const use = state.concurrency.get(key);
  const first = peekFront(waitQueue.admitted ?? waitQueue);
  const front = first && !blockingLoss(state, first) ? first : undefined;
  const hasRoom =
    front && (!use || roomUnderKey(state, front, use) > 0) && !state.keyPauses.has(key);
  const shown = hasRoom && state.keyPaces.get(key)?.waits !== true ? front : undefined;
  if ((shown?.number ?? 0) === waitQueue.shown) return;
  if (waitQueue.shown !== 0) removeJob(waitQueue.own.open, waitQueue.shown, waitQueue.shownTicket);
  if (shown) insertJob(waitQueue.own.open, shown.number, shown.ticket);
  waitQueue.shown = shown?.number ?? 0;
  waitQueue.shownTicket = shown?.ticket ?? 0;
}

function halts(job: ScannedJob): boolean {
  return !isPacked(job) && job.outgrown?.halts === true;
}
