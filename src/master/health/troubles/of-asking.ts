// Names the tasks that ask what to do, for `skein status`, the overview and the gauges.

import { asksOf, isAsking } from "../../../core/flows/asks.ts";
import { findUnderway } from "../../../core/jobs/underway.ts";
import type { Job, State } from "../../../core/state.ts";
import { taskState } from "../../../protocol/model.ts";
import { shortId } from "../../../protocol/text.ts";
import type { StatusView } from "../../../protocol/views.ts";

/** Reports the oldest `max` jobs whose tasks ask, and counts the others. */
export function askingProblems(state: State, max: number) {
  const jobs = askingJobs(state);
  const problems = jobs.slice(0, max).map(problemOf);
  const more = jobs.length - max;
  if (more <= 0) return problems;
  const text = `Tasks of ${more === 1 ? "1 more job" : `${more} more jobs`} are also held.`;
  return [...problems, { text, hint: "skein job list --filter asks:true", link: "/jobs" }];
}

const namedMax = 5;

/** Counts the tasks that ask, and names the oldest of their jobs. Undefined if none asks. */
export function askingTasks(state: State): StatusView["asks"] {
  const jobs = askingJobs(state);
  const tasks = jobs.reduce((sum, job) => sum + (asksOf(job)?.tasks ?? 0), 0);
  return tasks === 0 ? undefined : { tasks, jobs: jobs.slice(0, namedMax).map(({ id }) => id) };
}

function askingJobs(state: State): Job[] {
  return findUnderway(state, (job) => asksOf(job) !== undefined);
}

function problemOf(job: Job): { text: string; hint: string; link: string } {
  const id = shortId(job.id);
  const tasks = asksOf(job)?.tasks ?? 0;
  if (tasks > 1) {
    const text = `${tasks} tasks of job ${id} (${job.spec.task}) failed and are held for a manual retry.`;
    return { text, hint: `skein job retry ${id}`, link: `/jobs/${job.id}` };
  }
  const task = firstAsking(job);
  const text = `Task ${id}/${task} (${job.spec.task}) failed and is held for a manual retry.`;
  return { text, hint: `skein task retry ${id}/${task}`, link: `/jobs/${job.id}/${task}` };
}

function firstAsking(job: Job): number {
  const { state } = job.tasks;
  let task = state.indexOf(taskState.backoff);
  while (task >= 0 && !isAsking(job, task)) task = state.indexOf(taskState.backoff, task + 1);
  return task;
}
