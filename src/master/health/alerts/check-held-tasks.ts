// Reports held tasks, for `skein status`, the overview and the gauges.

import { heldTasksOf, isHeld } from "../../../core/flows/held.ts";
import { findUnderway } from "../../../core/jobs/underway.ts";
import type { Job, State } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { taskState } from "../../../protocol/model.ts";
import { shortId } from "../../../text/format.ts";
import type { StatusView } from "../../../protocol/views.ts";
import { warn } from "./raise.ts";

/** Reports the oldest `max` jobs with held tasks, and counts the others. */
export function checkHeldTasks(state: State, max: number): Alert[] {
  const jobs = jobsWithHeldTasks(state);
  const alerts = jobs.slice(0, max).map(alertOf);
  const more = jobs.length - max;
  if (more <= 0) return alerts;
  const text = `Tasks of ${more === 1 ? "1 more job" : `${more} more jobs`} are also held.`;
  return [...alerts, warn(text, "skein job list --filter asks:true", "/jobs")];
}

const namedMax = 5;

/** Counts the held tasks, and names the oldest of their jobs. Undefined if there are none. */
export function heldTasks(state: State): StatusView["asks"] {
  const jobs = jobsWithHeldTasks(state);
  const tasks = jobs.reduce((sum, job) => sum + (heldTasksOf(job)?.tasks ?? 0), 0);
  return tasks === 0 ? undefined : { tasks, jobs: jobs.slice(0, namedMax).map(({ id }) => id) };
}

function jobsWithHeldTasks(state: State): Job[] {
  return findUnderway(state, (job) => heldTasksOf(job) !== undefined);
}

function alertOf(job: Job): Alert {
  const id = shortId(job.id);
  const tasks = heldTasksOf(job)?.tasks ?? 0;
  if (tasks > 1) {
    const text = `${tasks} tasks of job ${id} (${job.spec.task}) failed and are held for a manual retry.`;
    return warn(text, `skein job retry ${id}`, `/jobs/${job.id}`);
  }
  const task = firstHeld(job);
  const text = `Task ${id}/${task} (${job.spec.task}) failed and is held for a manual retry.`;
  return warn(text, `skein task retry ${id}/${task}`, `/jobs/${job.id}/${task}`);
}

function firstHeld(job: Job): number {
  const { state } = job.tasks;
  let task = state.indexOf(taskState.backoff);
  while (task >= 0 && !isHeld(job, task)) task = state.indexOf(taskState.backoff, task + 1);
  return task;
}
