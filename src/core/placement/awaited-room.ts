// Says whether any task is waiting for the room that an attempt occupies. If none is, the attempt's outcome need not be
// committed immediately (L12), and a short sleep need not end the attempt (Q5).
//
// The answer errs toward yes. It is no for a backlog that waits for a rate, a pause, another key or other places, because
// the end of this attempt would not start any of it.

import { competeOn } from "../hosted/places.ts";
import { frontOf } from "../job-line.ts";
import { keyPaceOf } from "../rates/rates.ts";
import type { Job, State, Worker } from "../state.ts";
import { mayBeQueued } from "./borrow.ts";
import { couldEverRun, queueLimitRoom } from "./filters.ts";

export function isRoomAwaited(state: State, job: Job, worker: Worker): boolean {
  if (mayBeQueued(worker, job) || isKeyAwaited(state, job)) return true;
  // A suspect and a borrower also block tasks that need other places (H7, F15).
  const blocksAll = job.suspects !== undefined || (worker.loans?.size ?? 0) > 0;
  const needsPlace = (other: Job | undefined) =>
    other !== undefined &&
    (blocksAll || competeOn(worker, job, other)) &&
    couldEverRun(state, other, worker);
  for (const [queue, classes] of state.classesOf) {
    if (queue.paused || queue.pace?.waits) continue;
    const sharesLimit = queue.name === job.spec.queue && queue.settings.runningMax > 0;
    if (!sharesLimit && queueLimitRoom(queue) === 0) continue;
    for (const { open } of classes)
      if (open.size > 0 && (sharesLimit || needsPlace(frontOf(open)))) return true;
  }
  // The leader recalls attempts that were sent ahead to other workers once this one is idle (W8).
  for (const { ahead } of state.workers.values())
    for (const run of ahead) if (needsPlace(state.jobs.get(run.job))) return true;
  return false;
}

function isKeyAwaited(state: State, job: Job): boolean {
  const key = job.spec.concurrency?.key;
  if (key === undefined || !state.keyLines.has(key)) return false;
  return !state.keyPauses.has(key) && !keyPaceOf(state, job)?.waits;
}
