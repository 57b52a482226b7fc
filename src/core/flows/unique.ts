// Indexes the unfinished jobs that have a unique name (F10). A name belongs to a submitter or to a task.

import type { Job, JobSettings, State } from "../state.ts";

function keyOf({ by, task, unique, uniqueScope }: JobSettings): string {
  return JSON.stringify([uniqueScope === "task" ? { task } : by, unique]);
}

/** The jobs with the spec's unique name that have not ended and are not being stopped, oldest first. */
export function namesakesOf(state: State, spec: JobSettings): Job[] {
  return [...(state.unique.get(keyOf(spec)) ?? [])].filter(({ stopping }) => stopping === null);
}

export function addUnique(state: State, job: Job): void {
  const key = keyOf(job.spec);
  state.unique.set(key, (state.unique.get(key) ?? new Set<Job>()).add(job));
}

export function dropUnique(state: State, job: Job): void {
  const key = keyOf(job.spec);
  const jobs = state.unique.get(key);
  jobs?.delete(job);
  if (jobs?.size === 0) state.unique.delete(key);
}
