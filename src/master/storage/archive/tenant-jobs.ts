// The archive's reads for the followers of a tenant's jobs.

import type { JobNumber } from "../../../protocol/ids.ts";

/** A job is in the window if it is unfinished, or has ended after this batch or since this time. */
export interface FollowWindow {
  readonly index: number;
  readonly wall: number;
}

export interface TenantJobsQuery {
  readonly tenant: string;
  readonly app: string | undefined;
  readonly window: FollowWindow;
  /** The scan begins after this job. */
  readonly beyond: JobNumber;
  /** The most jobs of the tenant to look at. */
  readonly limit: number;
}

export interface TenantJob {
  readonly number: JobNumber;
  readonly created: number;
  /** Null until the job has ended. */
  readonly endedIndex: number | null;
}

export interface TenantJobs {
  /** Oldest first. It may be empty although more follow. */
  readonly jobs: readonly TenantJob[];
  /** The `beyond` of the next page. Undefined if no job follows. */
  readonly next: JobNumber | undefined;
}

export function isInWindow(
  { ended, endedIndex }: Readonly<Record<"ended" | "endedIndex", number | null>>,
  window: FollowWindow,
): boolean {
  return ended === null || ended >= window.wall || (endedIndex ?? 0) > window.index;
}
