// What an enqueue asks of the core, and the entries that change its job later.

import type { JobNumber } from "../../protocol/ids.ts";
import type { RequestKey } from "../jobs/request-key.ts";

/** What an enqueue, or the retry of a named job, adds to a submit. */
export interface Enqueued {
  /** Empty for the retry of a job that had none. */
  readonly callerId: string;
  /** The term in which the leader found the id free, or the retried job without a retry. */
  readonly term: number;
  /** The wall-clock time before which the job does not start. */
  readonly atWall?: number | undefined;
  /** The job whose running task enqueues this one, and waits if there is no room. */
  readonly sender?: JobNumber | undefined;
  /** The job that this one retries. It may have left the state. */
  readonly retries?: JobNumber | undefined;
  /** With `reuseId`: the ended job whose id this one takes over, or 0 if the id is free. It may have left the state. */
  readonly reuses?: JobNumber | undefined;
}

/** A job that does not run gets another time, another priority, or both. */
export interface JobChanged {
  readonly kind: "jobChanged";
  readonly v: 1;
  readonly job: JobNumber;
  /** The number of its kind from now on, which holds the priority. */
  readonly of: number;
  /** How long after this batch it may start. Null leaves its time as it is. */
  readonly waitMs: number | null;
  readonly key: RequestKey | null;
}

/** The job with the id `by`, which is in the same batch, retries this one. This one may have left the state. */
export interface JobRetried {
  readonly kind: "jobRetried";
  readonly v: 1;
  readonly job: JobNumber;
  readonly by: string;
}

/** The retry `by`, which is in the same batch, does this job's work again. Only the archive records that (I20). */
export interface JobReplaced extends Omit<JobRetried, "kind"> {
  readonly kind: "jobReplaced";
}

/** A job that had already failed is cancelled (I19). It may have left the state. */
export interface CancelledLate {
  readonly kind: "cancelledLate";
  readonly v: 1;
  readonly job: JobNumber;
  readonly cancel: LateCancel;
}

export interface LateCancel {
  readonly wall: number;
  /** The reason that the user gave. */
  readonly said?: string;
}

/** The job with the id `by`, which is in the same batch, takes over the caller's id of this ended one (I10). */
export interface IdReused extends Omit<JobRetried, "kind"> {
  readonly kind: "idReused";
}
