// How the dashboard and the command line show small jobs and the activity of queues.

import { causeLine } from "./parked-text.ts";
import type { JobErrorsView, JobFailure, QueueActivityView } from "../protocol/summary-views.ts";
import { count, duration, shortId } from "../text/format.ts";
import type { JobView, TaskDetailView } from "../protocol/views.ts";
import { visibleText, withoutColours } from "../text/visible-text.ts";
import { placeholderText } from "../values/command-input.ts";

/** The longest `inputText`. */
export const previewCharsMax = 200;

/** A job with one task has no progress to show. Its labels, input and error distinguish it from other jobs. */
export function isSingle(job: Pick<JobView, "tasks" | "open" | "incomplete" | "gang">): boolean {
  return job.tasks === 1 && !job.open && !job.incomplete && job.gang === undefined;
}

/** The id that a job was enqueued with. The API repeats the job's own id if the caller gave none. */
export function callerIdOf({ id, callerId }: Pick<JobView, "id" | "callerId">): string | undefined {
  return callerId === id ? undefined : callerId;
}

/** The input of a job of one task, from a list with previews. A hook's job shows what triggered it instead. */
export function inputOf(job: JobView): string | undefined {
  const { inputText, kind, trigger } = job;
  if (trigger !== undefined) return trigger;
  if (inputText === undefined || !isSingle(job)) return undefined;
  return (kind === "command" ? placeholderText(inputText) : undefined) ?? inputText;
}

const limitTexts: Readonly<Record<NonNullable<JobView["limitedBy"]>, string>> = {
  queuePause: "for its paused queue",
  queueLimit: "for its queue's limit",
  keyPause: "for its paused key",
  heldKey: "for its ordered key",
  keyLimit: "for its key's limit",
  rate: "for a rate limit",
  batch: "for its batch to fill",
};

/** When an unfinished job is due, or what it waits for: "due in 5 min", 'for event "paid"'. */
export function waitingText(job: JobView, now: number): string | undefined {
  const { phase, due, retryAt, blockedBy, limitedBy, suspended } = job;
  if (job.loss !== undefined) return "for the acknowledgement of lost commits";
  const limits = job.limits ?? suspended?.waits.find((wait) => wait.limits)?.limits;
  if (limits && !limitedBy) return `for limit ${limits.join(", ")}`;
  if (phase === "ready") return limitedBy && limitTexts[limitedBy];
  if (phase === "delayed") return due && dueText(due, now);
  if (phase === "retrying") return retryAt && dueText(retryAt, now);
  if (phase === "blocked") return blockedBy && `for job ${shortId(blockedBy)}`;
  if (phase === "held") return "for a manual retry";
  if (phase === "parked") return job.parked && `for a fix: ${causeLine(job.parked.error)}`;
  if (phase !== "suspended" || !suspended) return undefined;
  const [first, ...others] = suspended.waits.filter(({ kind }) => kind !== "sleep");
  if (first)
    return `for ${first.kind} ${JSON.stringify(first.name)}${others[0] ? " and more" : ""}`;
  const [soonest] = suspended.waits.flatMap(({ until }) => until ?? []).sort();
  return soonest && dueText(soonest, now);
}

function dueText(time: string, now: number): string {
  const leftMs = Date.parse(time) - now;
  return leftMs > 0 ? `due in ${duration(leftMs)}` : "due now";
}

/** One line, such as "TypeError: x is not a function". */
export function failureText({ name, message }: Pick<JobFailure, "name" | "message">): string {
  const parts = name === null || name === "Error" ? [message || "Error"] : [name, message];
  return visibleText(withoutColours(parts.filter((part) => part !== "").join(": ")));
}

/** The distinct errors of a group, the newest first. */
export function messagesOf(group: JobErrorsView["groups"][number]): readonly string[] {
  return group.messages ?? [failureText(group)];
}

/** The error of a job from a list with previews. A job of many tasks also names the task. */
export function errorOf(job: JobView): string | undefined {
  const { error } = job;
  if (!error) return undefined;
  return isSingle(job) ? failureText(error) : `task ${count(error.task)}: ${failureText(error)}`;
}

type Attempt = TaskDetailView["attempts"][number];

/** The attempt was given back, or its worker has reported that it printed nothing. */
export function hasNoLog(attempt: Attempt): boolean {
  const { state, ended, log } = attempt;
  // An attempt that was suspended or handed over counts as given back, although it has run.
  return log === null && (state === "given_back" || (ended !== null && !lostItsWorker(attempt)));
}

/** Such an attempt has no report, so it is unknown whether it printed anything. */
export function lostItsWorker({ state, reason }: Attempt): boolean {
  return state === "lost" || reason === "worker_lost" || reason === "poison";
}

export type QueueActivity = QueueActivityView["items"][number];

export interface Pace {
  /** Jobs per second in each time bucket. */
  readonly points: readonly number[];
  /** Jobs per second in the last two buckets, because the last one may have only just begun. */
  readonly now: number;
  readonly total: number;
}

/** `now` is the master's wall clock. */
export function paceOf(
  activity: QueueActivity,
  column: "submitted" | "succeeded" | "failed",
  now: number,
): Pace {
  const { from, stepMs, [column]: jobs } = activity;
  const last = jobs.length - 1;
  // The last bucket is incomplete. A single job in its first second must not appear as a peak.
  const lastMs = Math.min(stepMs, Math.max(stepMs / 2, now - from - last * stepMs));
  const sum = (some: readonly number[]) => some.reduce((a, b) => a + b, 0);
  return {
    points: jobs.map((n, step) => (n * 1_000) / (step === last ? lastMs : stepMs)),
    now: (sum(jobs.slice(-2)) * 1_000) / (stepMs + lastMs),
    total: sum(jobs),
  };
}

/** "1,200/s", "6/min", "2.5/h". The unit is the shortest one with at least one job. */
export function paceText(perSecond: number): string {
  if (perSecond === 0) return "0/s";
  const [seconds, unit] =
    perSecond >= 1 ? [1, "s"] : perSecond >= 1 / 60 ? [60, "min"] : [3_600, "h"];
  const jobs = perSecond * seconds;
  return `${count(Number(jobs.toFixed(jobs < 10 ? 1 : 0)))}/${unit}`;
}

/** A queue's counts of jobs, without the failures that a retry has replaced. */
export function shownTotals({ totals, stillFailed }: QueueActivity): QueueActivity["totals"] {
  return { ...totals, failed: stillFailed };
}
