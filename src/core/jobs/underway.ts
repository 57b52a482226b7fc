// Maintains the set of jobs that are under way. Millions of other jobs may be merely waiting, and periodic scans must
// not visit those. This module also marks a job for packing when it may be about to wait.

import type { Job, State } from "../state.ts";

/** Call this when a job is added or unpacked, closes, gets its run columns, becomes dormant or wakes, or ends. */
export function noteUnderway({ underway, jobs }: State, job: Job): void {
  if (job.ended === "") jobs.markDue(job.number);
  if (job.ended === "" && (job.open || (job.tasks.run !== null && !job.tasks.shared)))
    underway.add(job);
  else underway.delete(job);
}

/** The jobs under way that fit, oldest first. The set's own order differs after a snapshot is loaded. */
export function findUnderway({ underway }: State, fits: (job: Job) => boolean): Job[] {
  return [...underway].filter(fits).toSorted((a, b) => a.number - b.number);
}
