// Reports the attempts that have long ignored their abort on hosted workers (H8), with one alert per task name.
// Such an attempt may be only slow, so it is a warning at first. It pages like any other stall.

import type { State } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { endReason, endReasons } from "../../../protocol/model.ts";
import { count, duration, shortId } from "../../../text/format.ts";
import type { Overdue } from "../../workers/overdue-attempts.ts";
import { raise } from "./raise.ts";

export function checkOverdue({ queues }: State, all: readonly Overdue[]): Alert[] {
  const byTask = new Map<string, { readonly oldest: Overdue; attempts: number }>();
  for (const one of all.toSorted((a, b) => b.ms - a.ms)) {
    const group = byTask.get(one.job.spec.task) ?? { oldest: one, attempts: 0 };
    group.attempts++;
    byTask.set(one.job.spec.task, group);
  }
  return [...byTask].slice(0, pastLimits.alertsEachMax).map(([about, { oldest, attempts }]) => {
    const { job, task, ms } = oldest;
    const name = overdueName(oldest);
    const others = attempts > 1 ? ` In all, ${count(attempts)} attempts of this task do so.` : "";
    const text = `${job.tasks.count > 1 ? "Task" : "Job"} ${name} (${about}) is stalled, because it ignores its abort.${others} ${overdueText(oldest)} If it will never stop, run "skein task abandon ${name}".`;
    const pagesAfterMs =
      queues.get(job.spec.queue)?.settings.stallAfterMs || pastLimits.stallAfterMs;
    const level = ms < pagesAfterMs ? "warn" : "bad";
    const [hint, link] = [`skein why ${name}`, `/jobs/${job.id}/${task}`];
    return raise("AbortIgnored", text, { about, level, hint, link, isOfOneTask: true });
  });
}

/** The task's name in the form that CLI commands accept. */
export function overdueName({ job, task }: Overdue): string {
  return job.tasks.count > 1 ? `${shortId(job.id)}/${task}` : shortId(job.id);
}

/** Only a step that has ignored its own timeout aborts its attempt with an error. */
const stepCodes = [endReasons.error.code, endReasons.finalError.code];

export function overdueText({ job, worker, reason, ms }: Overdue): string {
  const cause = stepCodes.includes(reason) ? "a step exceeded its timeout" : endReason(reason).text;
  const key =
    job.spec.concurrency && `keeps the key ${JSON.stringify(job.spec.concurrency.key)} and `;
  return `Its attempt is still running on worker ${worker.info.id}, ${duration(ms)} after it was aborted (${cause}). Until it stops, it ${key ?? ""}delays any retry or undo.`;
}
