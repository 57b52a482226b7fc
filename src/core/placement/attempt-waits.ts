// What placement needs to know about the waits of running attempts (F15). Only the leader has them, in its memory.

import type { AttemptName } from "../flows/flow.ts";

/** An attempt that is waiting for jobs, and so may lend its permit. */
export interface Lender extends AttemptName {
  /** By job number. Some of the jobs may have ended. */
  readonly awaited: ReadonlyMap<number, unknown>;
  /** The cluster time at which a job was last recalled for it. */
  recalledAt?: number;
}

/** One attempt's wait for one job. */
export interface Wait {
  readonly waiter: Lender;
  readonly to: number;
}

export interface AttemptWaits {
  /** The waits whose job is in a worker's queue. Placement adds and removes them. */
  readonly awaitingRecall: Set<Wait>;
  /** Returns up to `count` waits in rotation, beginning with those that have just been reported. */
  take(count: number, time: number): Wait[];
  /** The cluster time at which `take` should be called again, or Infinity. */
  dueAt(time: number): number;
  /** False once the wait has been withdrawn, or its attempt or its job has ended. */
  isCurrent(wait: Wait): boolean;
  /** The attempts of the job that are waiting. */
  waitersIn(job: number): Lender[];
  /** Whether the worker has said that the attempt is running. */
  hasStarted(worker: number, attempt: AttemptName): boolean;
}
