// Indexes the unfinished jobs that have a unique name (F10). A name belongs to a submitter or to a task.

import { outboxName } from "../../protocol/model/cluster.ts";
import type { Job, JobSettings, State } from "../state.ts";
import { setMember } from "../lean.ts";

/** Namesakes have the same key, but only `areNamesakes` decides. The replay of released journals depends on the key. */
export function uniqueKeyOf({ by, task, unique, uniqueScope }: JobSettings): string {
  return JSON.stringify([uniqueScope === "task" ? { task } : by, unique]);
}

export function areNamesakes(a: JobSettings, b: JobSettings): boolean {
  return uniqueKeyOf(a) === uniqueKeyOf(b) && !areOfSeparateApps(a, b);
}

/**
 * For two jobs with the same key. The outbox submits for every app, so it counts as one submitter per app. A task that
 * has moved to another app keeps its names, because its jobs follow it.
 */
export function areOfSeparateApps(a: JobSettings, b: JobSettings): boolean {
  if (a.by !== outboxName || a.task === b.task) return false;
  return a.code.kind === "app" && b.code.kind === "app" && a.code.app !== b.code.app;
}

/** The jobs with the spec's unique name that have not ended and are not being stopped, oldest first. */
export function namesakesOf(state: State, spec: JobSettings): Job[] {
  return unfinishedNamesakesOf(state, spec).filter(({ stopping }) => stopping === null);
}

export function stoppingNamesakesOf(state: State, spec: JobSettings): Job[] {
  return unfinishedNamesakesOf(state, spec).filter(({ stopping }) => stopping);
}

function unfinishedNamesakesOf(state: State, spec: JobSettings): Job[] {
  const withKey = [...(state.unique.get(uniqueKeyOf(spec)) ?? [])];
  return withKey.filter((job) => !areOfSeparateApps(spec, job.spec));
}

export function addUnique(state: State, job: Job): void {
  setMember(state.unique, uniqueKeyOf(job.spec), job, true);
}

export function dropUnique(state: State, job: Job): void {
  setMember(state.unique, uniqueKeyOf(job.spec), job, false);
}
