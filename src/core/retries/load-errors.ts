// Decides whether a task that could not start on one worker is tried on another (S16).
//
// A missing program, directory or native library is a property of the worker, but a typo causes the same error. Only
// another worker can tell them apart. The task has not run, so trying one uses no attempt and needs no backoff.
//
// A typo must still fail promptly. So the task waits long for a busy worker only if there is evidence that it can start
// there. Otherwise it returns to a worker that could not start it, and that second error is final.

import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { storedBit, type OutcomeItem } from "../../protocol/outcome-block.ts";
import type { AttemptFailed } from "../entry.ts";
import { eligibleForRetry } from "../placement/filters.ts";
import type { Job, Worker } from "../state.ts";
import type { Turn } from "../turn.ts";
import { loadWaitEnd } from "./avoidance.ts";
import { retryOf } from "./groups.ts";
import { workersMax } from "./records.ts";
import { isFailing, isMovableLoadError } from "./streaks.ts";

/** Whether `worker` has reported a load error, and another worker should try the task. */
export function mayLoadElsewhere(
  { state, time }: Turn,
  job: Job,
  { task, code }: OutcomeItem,
  worker: Worker,
): boolean {
  if (job.stopping || !isMovableLoadError(state, job, code & ~storedBit)) return false;
  const retry = retryOf(job, task);
  const unable = new Set(retry?.unableOn).add(worker.number);
  const others = eligibleForRetry(state, job, time).filter(({ number }) => !unable.has(number));
  if (others.length === 0 || unable.size >= workersMax) return false;
  if (retry?.unableOn?.includes(worker.number))
    return time < loadWaitEnd(state, job, retry, others);
  if (unable.size < limits.failingStreak) return true;
  // Otherwise every task of a map with a typo would visit every worker.
  const streaks = state.streaks.get(job.parentKey)?.byWorker;
  return others.some(({ number }) => !isFailing(streaks?.get(number)));
}

/** Whether a retried attempt counts against its worker's health. A load error does, although it uses no attempt. */
export function isFailure({ charged, reason }: Pick<AttemptFailed, "charged" | "reason">): boolean {
  return charged || reason === endReasons.load.code;
}
