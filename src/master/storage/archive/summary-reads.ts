// What the archive answers about many jobs at once. job-summaries.ts builds these answers.

import type { EndState } from "../../../protocol/model.ts";
import type { JobFailure } from "../../../protocol/summary-views.ts";

export type JobCounts = Readonly<Record<EndState | "unfinished", number>>;

export const noJobs: JobCounts = { unfinished: 0, succeeded: 0, failed: 0, cancelled: 0 };

export function sumOf(counts: JobCounts): number {
  return Object.values(counts).reduce((sum, count) => sum + count, 0);
}

export interface JobPreview {
  /** The input line of task 0, with its newline. It is empty if the archive has none. */
  readonly input: Uint8Array;
  /** The first task that failed permanently. */
  readonly failure: JobFailure | undefined;
  /** Without such a task: the first attempt that failed and was to be retried. */
  readonly retried: JobFailure | undefined;
}

export interface FailedJob {
  readonly number: number;
  readonly id: string;
  readonly ended: number;
  /** The group of its errors. Null if the archive lacks that. */
  readonly error: string | null;
  /** It was cancelled after it had failed. */
  readonly isCancelled: boolean;
}

export interface JobErrorGroup {
  readonly count: number;
  readonly newest: FailedJob;
  /** The failure of the newest job. */
  readonly failure: JobFailure;
  /** The distinct errors of its newest jobs. */
  readonly messages: string[];
}

export interface JobErrors {
  /** The largest first. */
  readonly groups: readonly JobErrorGroup[];
  /** The number of failed jobs that were examined, and of all that match. */
  readonly looked: number;
  readonly total: number;
  /** The jobs that are in neither number, because they were then cancelled. Absent if none was found. */
  readonly cancelled?: number;
}
