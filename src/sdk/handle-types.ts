// The options of the methods of a job's handle, and the progress that it reports.

import type { At, JobView, StreamOptions } from "../client/index.ts";
import type { NamedRetryOptions } from "../client/named/types.ts";

export interface WaitOptions {
  /** Aborts this call. The job keeps running. */
  readonly signal?: AbortSignal | undefined;
}

export interface MomentOptions extends WaitOptions {
  /** The past time to query: a Date, an ISO 8601 time with an offset, or an event id. */
  readonly at: At;
}

export interface WhyOptions extends WaitOptions {
  /** Also report what the task waited for before it started, even if it finished long ago. */
  readonly waited?: boolean | undefined;
}

export interface ResultsOptions extends WaitOptions {
  /**
   * For a job created by `retry()`: also include the tasks that succeeded before the retry, in the order of
   * the original inputs. It has no effect on other jobs.
   */
  readonly whole?: boolean | undefined;
}

/** The options of `job.retry()`. `from` needs a job in which exactly one task did not succeed. */
export interface JobRetryOptions
  extends WaitOptions, Pick<NamedRetryOptions, "fromStart" | "from" | "later" | "force"> {}

/** What `job.progress()` yields. */
export interface JobProgress {
  readonly state: JobView["state"];
  /** The number of tasks so far. */
  readonly tasks: number;
  /** The number of tasks in each state. */
  readonly counts: JobView["counts"];
  /** Tasks that have succeeded, failed, or been cancelled. */
  readonly done: number;
  /** For a running single-task job: the last value passed to `ctx.progress`. */
  readonly percent?: number;
  readonly message?: string | undefined;
}

export interface LogOptions extends WaitOptions {
  /** Defaults to the latest attempt. */
  readonly attempt?: number | undefined;
  /** Defaults to "both". */
  readonly stream?: "stdout" | "stderr" | "both" | undefined;
  /** Keep streaming until the attempt has ended. */
  readonly follow?: boolean | undefined;
  /** Only lines that contain this text. */
  readonly grep?: string | undefined;
  /** Only the last lines. */
  readonly tail?: number | undefined;
  /** Only what this step printed in the attempt, without its nested steps. */
  readonly step?: string | undefined;
}

/** The options of `stream()` on a job that may have several tasks. */
export interface JobStreamOptions extends StreamOptions {
  /** Each task has its own stream. Defaults to 0. */
  readonly task?: number | undefined;
}
