// Indexes the unfinished jobs by the jobs that they depend on. `Job.dependents` is not enough to protect a job from
// deletion: it omits the dependents that were created after the job had succeeded, and those may read its results too.

import type { Job, State } from "../state.ts";

export function addReader({ readers }: State, job: Job): void {
  for (const { job: id } of job.spec.after) {
    readers.set(id, (readers.get(id) ?? new Set<Job>()).add(job));
  }
}

export function dropReader({ readers }: State, job: Job): void {
  for (const { job: id } of job.spec.after) {
    const all = readers.get(id);
    all?.delete(job);
    if (all?.size === 0) readers.delete(id);
  }
}
