// Copy-on-write empty collections. Most jobs have no dependents, no worker deaths and no payload except their bundle.
// They share one empty collection of each type until their first write, because even an empty set takes more memory
// than a small job's input (A8).

import type { JobNumber, PayloadHash, WorkerNumber } from "../protocol/ids.ts";
import type { Job } from "./state.ts";

export const noJobs: ReadonlySet<JobNumber> = new Set();
export const noNumbers: readonly JobNumber[] = [];
export const noDeaths: Job["deaths"] = new Map();

export function setOf(jobs: readonly JobNumber[]): ReadonlySet<JobNumber> {
  return jobs.length === 0 ? noJobs : new Set(jobs);
}

// The casts below are safe, because only the shared collections must not change.

export function withJob(jobs: ReadonlySet<JobNumber>, job: JobNumber): ReadonlySet<JobNumber> {
  return (jobs === noJobs ? new Set<JobNumber>() : (jobs as Set<JobNumber>)).add(job);
}

export function removeJobFrom(jobs: ReadonlySet<JobNumber>, job: JobNumber): boolean {
  return (jobs as Set<JobNumber>).delete(job);
}

export function ownDeaths(job: Job): Map<number, WorkerNumber[]> {
  if (job.deaths === noDeaths) job.deaths = new Map();
  return job.deaths as Map<number, WorkerNumber[]>;
}

export function ownPayloads(job: Job): Map<PayloadHash, number> {
  if (job.payloads === job.kind.payloads) job.payloads = new Map(job.payloads);
  return job.payloads as Map<PayloadHash, number>;
}

/** Adds a job to an index or removes it. The index keeps no empty set. */
export function setMember<T>(index: Map<string, Set<T>>, key: string, job: T, is: boolean): void {
  const jobs = index.get(key);
  if (is) index.set(key, (jobs ?? new Set<T>()).add(job));
  else if (jobs?.delete(job) && jobs.size === 0) index.delete(key);
}
