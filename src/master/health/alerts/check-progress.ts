// Describes the stalls that the progress watch has detected (X29). A stall is a warning at first, and later raises
// `WorkStalled` for the queue whose work waits. A hang is indistinguishable from slow work, so no suggested command is
// destructive.

import { attemptOf, isTerminating, peekFirstReady } from "../../../core/columns.ts";
import { explain } from "../../../core/explain/explain.ts";
import { isOverdue } from "../../../core/hosted/overdue.ts";
import type { Job, State } from "../../../core/state.ts";
import type { RecordedAlert } from "../../../core/alerts/alert.ts";
import type { Alert, NamedAlert } from "../../../protocol/model/alerts.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { count, duration, listed, shortId } from "../../../text/format.ts";
import type { Interruption } from "../progress/interruptions.ts";
import type { Deferring } from "../progress/deferrals.ts";
import type { ProgressWatch, WorkStall } from "../progress/progress-watch.ts";
import { inactiveMsOf } from "../progress/inactivity.ts";
import { raise, recordsOf, tasksWait, warn } from "./raise.ts";

export function checkProgress(state: State, time: number, watch: ProgressWatch): Alert[] {
  const { alertsEachMax } = pastLimits;
  const blamed = new Set<string>();
  const byTask = new Map<string, { readonly oldest: WorkStall; all: number }>();
  for (const stall of watch.found) {
    const { task } = stall.job.spec;
    if (stall.blocked) {
      if (stall.attempt) blamed.add(task);
    } else if (!blamed.has(task) && !isOfOverdue(state, stall)) {
      const hung = byTask.get(task) ?? { oldest: stall, all: 0 };
      if (hung.all++ === 0) byTask.set(task, hung);
    }
  }
  const first = <T>(all: Iterable<T>) => [...all].slice(0, alertsEachMax);
  return [
    ...checkStalledQueues(state, time, watch, alertsEachMax),
    ...first(byTask.values()).map(({ oldest, all }) => hanging(oldest, all)),
    ...first(watch.deferring).map(deferring),
    ...first(new Map(watch.interruptions.map((one) => [one.job.kind.spec.task, one])).values()).map(
      interruption,
    ),
  ];
}

/** check-overdue.ts reports such an attempt. */
function isOfOverdue(state: State, { job, attempt }: WorkStall): boolean {
  return attempt !== undefined && isOverdue(state, job, attempt.task);
}

/** The limit does not apply to the stalls that an earlier leader has found. */
function checkStalledQueues(
  state: State,
  time: number,
  watch: ProgressWatch,
  limit: number,
): Alert[] {
  const byQueue = new Map<string, { readonly worst: WorkStall; waiting: number }>();
  for (const stall of watch.found) {
    if (!stall.blocked) continue;
    const { queue } = stall.blocked.spec;
    const waitQueues = byQueue.get(queue) ?? { worst: stall, waiting: 0 };
    byQueue.set(queue, waitQueues);
    // Wait queues of different kinds may contain the same tasks.
    if (stall.waitQueue === waitQueues.worst.waitQueue && stall.cause === waitQueues.worst.cause)
      waitQueues.waiting += stall.waiting;
  }
  const isPaged = (queue: string) => byQueue.get(queue)?.worst.level === "bad";
  const inherited = [...inheritedStalls(state, watch)].filter(([queue]) => !isPaged(queue));
  for (const [queue] of inherited) byQueue.delete(queue);
  return [
    ...inherited.map(([, alert]) => alert),
    ...[...byQueue]
      .slice(0, limit)
      .map(([queue, { worst, waiting }]) => blocking(state, time, queue, { ...worst, waiting })),
  ];
}

/** Keeps the first few stalls, and adds one alert that counts the others. */
export function worstStalls(stalls: readonly Alert[], most: number): Alert[] {
  const [next, ...rest] = stalls.slice(most);
  if (!next || rest.length === 0) return [...stalls];
  const queues = recordsOf([next, ...rest]).map(({ about }) => about);
  const where =
    queues.length === 0 ? "" : `, in ${queues.length === 1 ? "queue" : "queues"} ${listed(queues)}`;
  const commands = [next, ...rest].map(({ hint }) => `"${hint}"`);
  const text = `There are ${count(rest.length + 1)} more stalls${where}. See ${listed(commands)}.`;
  return [...stalls.slice(0, most), { ...next, text, hint: null, link: "/queues" }];
}

/** Every stall that pages now, including those beyond the limit on alerts. An alert stays open for a minute longer. */
export function blockingStalls(state: State, time: number, watch: ProgressWatch): NamedAlert[] {
  return recordsOf(checkStalledQueues(state, time, watch, Infinity));
}

/** The name of the blocking task, in the form that CLI commands accept. */
function blamedName({ job, attempt }: WorkStall): string {
  return attempt && job.tasks.count > 1 ? `${shortId(job.id)}/${attempt.task}` : shortId(job.id);
}

/** "job 4f2a (charge) has made no progress for 1m 10s on worker w1, and usually takes 5 ms" */
export function inactivityText(stall: WorkStall): string {
  const { job, attempt, awaited, usualMs, cause } = stall;
  const what = attempt && job.tasks.count > 1 ? "task" : "job";
  const name = `${what} ${blamedName(stall)} (${job.spec.task})`;
  if (cause === "overtaken")
    return `work of a higher priority, such as ${name}, takes all the capacity`;
  if (cause === "backoff") return `${name} is in the way, and is waiting to be retried`;
  if (stall.pausedLimit)
    return `limit ${stall.pausedLimit} is paused by ctx.retryAfter, and holds up ${name}`;
  if (cause === "pause")
    return `the ${job.spec.concurrency ? "key or queue" : "queue"} of ${name} is paused by ctx.retryAfter`;
  const where = attempt ? ` on worker ${attempt.worker.info.id}` : "";
  const inactiveMs = attempt ? inactiveMsOf(attempt.inactivity) : stall.stalledMs;
  const inactive = `${name} has made no progress for ${duration(inactiveMs)}${where}`;
  if (cause === "deadlock") {
    const other = awaited ? `job ${shortId(awaited.id)} (${awaited.spec.task})` : "work";
    return `${inactive}. It is in a deadlock: it is waiting for ${other}, which cannot finish before it does`;
  }
  return attempt && usualMs !== null
    ? `${inactive}, and usually takes ${duration(Math.max(1, usualMs))}`
    : inactive;
}

export interface Remedy {
  readonly text: string;
  readonly command: string;
}

/** The remedy for `skein why`, so its command is the next diagnostic step after `why`. */
export function remedyOf(stall: WorkStall): Remedy {
  const { job, attempt } = stall;
  const isOfWorker = attempt && isTerminating(job.tasks, attempt.task);
  const command = isOfWorker
    ? `skein worker get ${attempt.worker.info.id}`
    : `skein logs ${blamedName(stall)}`;
  return { text: adviceFor(stall), command };
}

function adviceFor(stall: WorkStall): string {
  const { job, attempt, cause } = stall;
  const name = blamedName(stall);
  if (cause === "overtaken") return "Add capacity, or give the waiting work a queue of its own.";
  if (cause === "backoff") return `Fix what makes ${name} fail.`;
  if (stall.pausedLimit)
    return `Check the provider's quota. To end the pause early, run "skein limit resume ${stall.pausedLimit}".`;
  if (cause === "pause") return "Check the quota of the service that its task calls.";
  if (attempt?.worker.overdue?.get(job.number)?.includes(attempt.task))
    return `It ignores its abort. If it will never stop, restart its application, or run "skein task abandon ${name}".`;
  if (attempt && isTerminating(job.tasks, attempt.task))
    return `Restart worker ${attempt.worker.info.id}, because it has not stopped ${name}, which has ended.`;
  const keepUndo = ` Do not cancel ${name}: it is an undo, so its work would stay unreversed.`;
  const caution = job.spec.undoOf ? keepUndo : "";
  if (cause === "deadlock")
    return `If a limit blocks the awaited job, raise it, or wait with ctx.invoke, which does not count toward the limit. Otherwise, cancel one of the two.${caution}`;
  if (!attempt) return `Find out why ${name} cannot start.`;
  const restart = job.hasOnce
    ? "A restart of its worker does not repeat a step with once, which then fails with an unknown outcome."
    : "If it hangs, restart its worker to run it again.";
  return `Check what ${name} is waiting for, because it may only be slow. ${restart}${caution}`;
}

const waitsFor: Partial<Record<WorkStall["waitQueue"], string>> = {
  key: " for a key",
  limit: " for a limit",
  parent: " for a child",
  dependent: " for another job",
  attempt: " for another job",
};

function blocking(state: State, time: number, queue: string, stall: WorkStall): Alert {
  const { job, attempt, cause, blocked = job, level } = stall;
  const advice = cause === "unstarted" ? whyNotStarted(state, time, job) : adviceFor(stall);
  const command = `skein why ${cause === "overtaken" ? shortId(blocked.id) : blamedName(stall)}`;
  const waiting =
    stall.waitQueue === "unique"
      ? "newer jobs with its unique name have replaced earlier ones"
      : tasksWait(stall.waiting) + (waitsFor[stall.waitQueue] ?? "");
  const fact = `has made no progress for ${duration(stall.stalledMs)}, and ${waiting}`;
  if (level === "warn") {
    const text = `Work in queue "${queue}" ${fact}: ${inactivityText(stall)}. See "${command}". ${advice}`;
    return { ...warn(text, command, linkTo(stall)), isOfOneTask: true };
  }
  const ifNormal = stall.isWithinTimeout
    ? ` Its timeout has not passed. If such durations are normal, run "skein queue set ${queue} --stall-after TIME".`
    : "";
  const text = `Work in queue "${queue}" is stalled: ${inactivityText(stall)}. The work ${fact}. ${advice}${ifNormal}`;
  const facts = {
    app: appOf(state, job),
    waitingApp: appOf(state, stall.blocked),
    job: job.id,
    task: attempt?.task ?? 0,
    attempt: attempt ? attemptOf(job.tasks, attempt.task) : 0,
  };
  return raise("WorkStalled", text, { about: queue, hint: command, link: linkTo(stall), facts });
}

function appOf(state: State, job: Job | undefined): string {
  return (job?.spec.code.kind === "app" && state.definitions.get(job.spec.task)?.app.name) || "";
}

/** The job may have changed since the poll that found it. */
function whyNotStarted(state: State, time: number, { number }: Job): string {
  const job = state.jobs.get(number);
  if (!job) return "";
  const task = peekFirstReady(job.tasks);
  return explain(state, job, task, time).verdict;
}

function hanging(oldest: WorkStall, all: number): Alert {
  const remedy = adviceFor(oldest);
  const command = `skein why ${blamedName(oldest)}`;
  const inactive = inactivityText(oldest).replace(/^./, (first) => first.toUpperCase());
  const others = all > 1 ? ` In all, ${count(all)} attempts of this task are stalled.` : "";
  return {
    ...warn(`${inactive}.${others} See "${command}". ${remedy}`, command, linkTo(oldest)),
    isOfOneTask: true,
  };
}

function deferring({ job, ms }: Deferring): Alert {
  const command = `skein why ${shortId(job.id)}`;
  const text = `Jobs of task "${job.spec.task}" keep deferring with ctx.retryAfter, and none has finished for ${duration(ms)}. See "${command}". Check the service that the task calls.`;
  return { ...warn(text, command, `/jobs/${job.id}`), isOfOneTask: true };
}

function interruption({ job, jobs, ms }: Interruption): Alert {
  const { task, overlap } = job.kind.spec;
  const command = `skein why ${shortId(job.id)}`;
  const follow =
    overlap === "replace"
      ? ' If they are only slower than their replacements, use overlap "follow".'
      : "";
  const text = `${count(jobs)} jobs of task "${task}" were replaced or cancelled while they were running, and none has finished for ${duration(ms)}. See "${command}". Check whether they hang.${follow}`;
  return { ...warn(text, command, `/jobs/${job.id}`), isOfOneTask: true };
}

/** By queue. A new leader starts every timer at its election, which must not make a stalled wait queue look healthy. */
export function inheritedStalls(state: State, watch: ProgressWatch): Map<string, Alert> {
  const open = [...state.alerts.values()].filter(({ name }) => name === "WorkStalled");
  return new Map(open.flatMap((alert) => continued(watch, alert).map((one) => [alert.about, one])));
}

function continued(watch: ProgressWatch, alert: RecordedAlert): Alert[] {
  const { about, text, facts = {} } = alert;
  const [id, task, attempt] = [
    String(facts["job"]),
    Number(facts["task"]),
    Number(facts["attempt"]),
  ];
  if (!watch.isUndecided(about, id)) return [];
  const known = { ...facts, app: String(facts["app"]), job: id, task, attempt };
  // A leader of 0.10.0 has recorded a cancel as the hint.
  const hint = `skein why ${shortId(id)}${task > 0 ? `/${task}` : ""}`;
  return [raise("WorkStalled", text, { about, hint, link: `/jobs/${id}`, facts: known })];
}

function linkTo({ job, attempt }: WorkStall): string {
  return attempt ? `/jobs/${job.id}/${attempt.task}` : `/jobs/${job.id}`;
}
