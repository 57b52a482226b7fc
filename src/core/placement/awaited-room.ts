// Says whether any task is waiting for the room that an attempt occupies. If none is, the attempt's outcome need not be
// committed immediately (L12), and a short wait need not end the attempt (Q5).
//
// The result errs toward true. It is false for a backlog that waits for a rate, a pause, another key or other permits,
// because the end of this attempt would not start any of those tasks.

import { permitsOf } from "../hosted/permits.ts";
import { frontOf } from "../wait-queue.ts";
import { keyPaceOf } from "../rates/rates.ts";
import type { Job, State, Worker } from "../state.ts";
import { mayBeQueued } from "./borrow.ts";
import { couldEverRun, queueRoom } from "./filters.ts";
import { isHoldAwaited } from "../call-limits/step-waits.ts";

/** With `wanted` from `wantedPermits`, the answer needs no scan of the queues. */
export function isRoomAwaited(
  state: State,
  job: Job,
  worker: Worker,
  wanted?: ReadonlySet<string>,
): boolean {
  if (mayBeQueued(worker, job) || isKeyAwaited(state, job) || isLimitAwaited(state, job))
    return true;
  if (isHoldAwaited(state, job)) return true;
  // A suspect and a borrower also block tasks that need other permits (H7, F15).
  const blocksAll = job.suspects !== undefined || (worker.loans?.size ?? 0) > 0;
  const own = permitsOn(worker, job);
  if (wanted) return blocksAll ? wanted.size > 0 : wanted.has(own);
  for (const other of nextJobs(state))
    if ((blocksAll || permitsOn(worker, other) === own) && couldEverRun(state, other, worker))
      return true;
  return false;
}

/** The worker's permits that any task is waiting for. */
export function wantedPermits(state: State, worker: Worker): Set<string> {
  const wanted = new Set<string>();
  for (const job of nextJobs(state))
    if (couldEverRun(state, job, worker)) wanted.add(permitsOn(worker, job));
  return wanted;
}

function isKeyAwaited(state: State, job: Job): boolean {
  const key = job.spec.concurrency?.key;
  if (key === undefined || !state.keyWaitQueues.has(key)) return false;
  return !state.keyPauses.has(key) && !keyPaceOf(state, job)?.waits;
}

function isLimitAwaited(state: State, job: Job): boolean {
  const queue = state.queues.get(job.spec.queue);
  if (!queue || queue.settings.runningMax === 0) return false;
  if (queue.paused || queue.retryPause || queue.pace?.waits) return false;
  for (const { open } of state.classesOf.get(queue) ?? []) if (open.size > 0) return true;
  return false;
}

function permitsOn({ hosted }: Worker, job: Job): string {
  return hosted ? permitsOf(hosted, job).key : "";
}

/** The jobs that lack only a permit. */
function* nextJobs(state: State): Generator<Job> {
  for (const [queue, classes] of state.classesOf) {
    if (queueRoom(queue) === 0) continue;
    for (const { open } of classes) {
      const job = open.size > 0 ? frontOf(open) : undefined;
      if (job) yield job;
    }
  }
  // The leader recalls attempts that were sent ahead to other workers once this one is idle (W8).
  for (const { ahead } of state.workers.values())
    for (const run of ahead) {
      const job = state.jobs.get(run.job);
      if (job) yield job;
    }
}
