// Indexes the unfinished jobs that have a unique name (F10). A name belongs to a submitter or to a task.

import type { Job, JobSettings, State } from "../state.ts";
import { setMember } from "../lean.ts";

export function uniqueKeyOf({ by, task, unique, uniqueScope }: JobSettings): string {
  return JSON.stringify([uniqueScope === "task" ? { task } : by, unique]);
}

/** The jobs with the spec's unique name that have not ended and are not being stopped, oldest first. */
export function namesakesOf(state: State, spec: JobSettings): Job[] {
  return [...(state.unique.get(uniqueKeyOf(spec)) ?? [])].filter(
    ({ stopping }) => stopping === null,
  );
}

export function stoppingNamesakesOf(state: State, spec: JobSettings): Job[] {
  return [...(state.unique.get(uniqueKeyOf(spec)) ?? [])].filter(({ stopping }) => stopping);
}

export function addUnique(state: State, job: Job): void {
  setMember(state.unique, uniqueKeyOf(job.spec), job, true);
}

export function dropUnique(state: State, job: Job): void {
  setMember(state.unique, uniqueKeyOf(job.spec), job, false);
}
