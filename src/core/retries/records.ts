// What the state knows about where attempts have failed (S16).

import type { JobNumber, WorkerNumber } from "../../protocol/ids.ts";
import type { Heap } from "../placement/heap.ts";

/** A job's unfinished tasks that have failed. */
export interface JobRetries {
  readonly byTask: Map<number, TaskRetry>;
  /** Derived: the ready ones, grouped by the workers that they avoid. A group may hold stale tasks (see groups.ts). */
  readonly groups: Map<string, Heap<number>>;
  /** Derived: all ready tasks below this one are retries. */
  othersFrom: number;
}

/** A task remembers this many workers. */
export const workersMax = 16;

export interface TaskRetry {
  /** The workers that have failed the task, the latest last. */
  readonly failedOn: readonly WorkerNumber[];
  /** How often it has failed again on one of them. */
  readonly repeats: number;
  /** The workers on which it could not start, the latest last (see load-errors.ts). */
  readonly unableOn?: readonly WorkerNumber[];
  /** The cluster time at which it became ready after its backoff. A recall does not restart its wait. */
  readonly readyTime: number;
}

/** The workers whose latest attempts of similar tasks have failed. Tasks are similar if their jobs share a `parentKey`. */
export interface Streaks {
  readonly byWorker: Map<WorkerNumber, Streak>;
  /** The cluster time of the last success on any worker, or else of the first failure. */
  progressTime: number;
}

export interface Streak {
  /** The tasks that have failed since the worker's last success. Those in `recentTasks` are not counted again. */
  failures: number;
  recentTasks: readonly string[];
  /** The retries that it has been given to find out whether it works again, and the time of the last one. */
  probes: number;
  probeTime: number;
  /** Another worker has recovered since the last probe. */
  isProbeDue: boolean;
}

/** A retry of this job is about to go to a failing worker that it would rather avoid. */
export interface WorkerProbed {
  readonly kind: "workerProbed";
  readonly v: 1;
  readonly job: JobNumber;
  readonly worker: WorkerNumber;
}

/** The estimated memory. */
export function bytesOfRetries(retries: JobRetries | undefined): number {
  return retries ? 500 + 150 * retries.byTask.size : 0;
}
