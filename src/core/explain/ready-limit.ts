// Names the limit that keeps a ready job from starting. Lists show it for every job, so unlike `explain` it visits
// neither workers nor other jobs.

import { keyLimitRoom, queueLimitRoom } from "../placement/filters.ts";
import { holderAheadOf } from "../settling/key-sharing.ts";
import type { Job, State } from "../state.ts";
import { fillingWaitQueueOf } from "./batching.ts";
import { rateSentences } from "./rates.ts";

type ReadyLimit =
  | "queuePause"
  | "queueLimit"
  | "keyPause"
  | "heldKey"
  | "keyLimit"
  | "rate"
  | "batch";

/** Returns the first that applies, in the order of `explain`. */
export function readyLimitOf(state: State, job: Job): ReadyLimit | undefined {
  const { concurrency } = job.spec;
  const queue = state.queues.get(job.spec.queue);
  if (!queue) return undefined;
  if (queue.paused || queue.retryPause) return "queuePause";
  if (queueLimitRoom(queue) === 0) return "queueLimit";
  if (concurrency && state.keyPauses.has(concurrency.key)) return "keyPause";
  if (holderAheadOf(state, job)) return "heldKey";
  if (keyLimitRoom(state, job) === 0) return "keyLimit";
  if (rateSentences(state, job, state.time).length > 0) return "rate";
  return fillingWaitQueueOf(state, job) && "batch";
}
