// How the master, the dashboard and the command line describe the figures of a named task.

import { isTerm } from "../protocol/filter-fields.ts";
import { count, runTime } from "../text/format.ts";
import type { AppActivityView, TaskActivity } from "../protocol/apps/task-activity.ts";

type Failing = NonNullable<TaskActivity["failing"]>;

export function totalOf(column: readonly number[]): number {
  return column.reduce((sum, value) => sum + value, 0);
}

/** The jobs that failed in the span, without those that a retry is known to have replaced. */
export function failedJobs({ failed, stillFailed }: TaskActivity): number {
  return stillFailed ?? totalOf(failed);
}

export function deferralsOf({ deferrals }: TaskActivity): number {
  return totalOf(deferrals);
}

/** The fraction of attempts that failed, or null without attempts. */
export function failedShare(of: Pick<TaskActivity, "attempts" | "failedAttempts">): number | null {
  const attempts = totalOf(of.attempts);
  return attempts === 0 ? null : totalOf(of.failedAttempts) / attempts;
}

/** Enqueued jobs per second, on average. */
export function enqueueRate({ enqueued }: TaskActivity, { coveredMs }: AppActivityView) {
  return (totalOf(enqueued) * 1_000) / coveredMs;
}

/** "failing since v8" */
export function failingText({ version }: Failing): string {
  return version === null ? "failing" : `failing since ${version}`;
}

/** "18 of its last 20 jobs failed." */
export function recentJobsText({ jobs, failed, retrying }: Omit<Failing, "since" | "version">) {
  const all = failed + retrying;
  const which = `${all === jobs ? "Its" : `${count(all)} of its`} last ${count(jobs)} jobs`;
  if (retrying === 0) return `${which} failed.`;
  return failed === 0
    ? `${which} are retrying after an error.`
    : `${which} failed or are retrying.`;
}

/** The filter that lists the jobs behind a task's failures. Jobs with attempts left have not failed yet. */
export function failuresFilter(task: string, has: Pick<Failing, "failed" | "retrying">): string {
  const term = isTerm("task", task);
  if (has.failed > 0) return `${term} state:failed`;
  return has.retrying > 0 ? `${term} phase:retrying` : term;
}

/** Formats a percentile. */
export function timeText(ms: number | null): string {
  if (ms === null) return "–";
  return ms < 1 ? "<1 ms" : runTime(ms);
}
