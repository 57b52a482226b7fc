// The items in which a follower gets the jobs of a tenant (docs/streams.md).

import type { EndState, JobPhase } from "../model.ts";

/** What a follower knows of a job. It has no input, result, error or label, so a browser may see it. */
export interface FollowedJob {
  /** The id that Skein assigned. */
  readonly jobId: string;
  /** The caller's id. A child or the run of a schedule has none. */
  readonly id?: string | undefined;
  readonly task: string;
  readonly state: JobPhase | EndState;
  /** Until the job ends: its last `ctx.progress`, or the share of its tasks that have ended if it has several. */
  readonly progress?: { readonly percent: number; readonly message?: string } | undefined;
  /** For a child: the `jobId` of its parent. */
  readonly parent?: string | undefined;
  /** For an undo: the `jobId` of the job that it undoes. */
  readonly undoOf?: string | undefined;
  /** For a manual retry: the `jobId` of the job that it repeats. */
  readonly retryOf?: string | undefined;
  /** An ISO time, as is `ended`. */
  readonly created: string;
  readonly ended?: string | undefined;
}

/** A change to the reader's list of jobs. */
export type JobChange =
  /** Add the job, or replace it. */
  | { readonly kind: "job"; readonly job: FollowedJob }
  /** Remove the job. */
  | { readonly kind: "deleted"; readonly jobId: string }
  /** Remove all jobs. The jobs that still exist are then sent again. */
  | { readonly kind: "reset" }
  /** The list is complete, after the start or a reconnect. */
  | { readonly kind: "synced" };
