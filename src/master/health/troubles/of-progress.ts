// Describes the stalls that the rule of progress has found (X29). One that blocks other work is a trouble of the queue
// whose work waits. An attempt that hangs with nothing behind it is only a warning.

import { attemptOf, isTerminating, peekFirstReady } from "../../../core/columns.ts";
import { explain } from "../../../core/explain/explain.ts";
import type { Job, State } from "../../../core/state.ts";
import type { Trouble } from "../../../core/troubles/trouble.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { count, duration, listed, shortId } from "../../../protocol/text.ts";
import type { ProgressWatch, WorkStall } from "../progress/progress-watch.ts";
import { asTrouble, bad, warn, type Observation, type Problem } from "./problem.ts";

export function ofProgress(state: State, time: number, watch: ProgressWatch): Problem[] {
  const byQueue = new Map<string, WorkStall>();
  const blamed = new Set<string>();
  const byTask = new Map<string, { readonly oldest: WorkStall; all: number }>();
  for (const stall of watch.found) {
    const { task } = stall.job.spec;
    if (stall.blocked) {
      blamed.add(task);
      if (!byQueue.has(stall.blocked.spec.queue)) byQueue.set(stall.blocked.spec.queue, stall);
    } else if (!blamed.has(task)) {
      const hung = byTask.get(task) ?? { oldest: stall, all: 0 };
      if (hung.all++ === 0) byTask.set(task, hung);
    }
  }
  const inherited = [...inheritedStalls(state, watch)].filter(([queue]) => !byQueue.has(queue));
  const first = <T>(all: Iterable<T>) => [...all].slice(0, pastLimits.troublesEachMax);
  return [
    ...first(byQueue).map(([queue, stall]) => blocking(state, time, queue, stall)),
    ...inherited.map(([, problem]) => problem),
    ...first(byTask.values()).map(({ oldest, all }) => hanging(oldest, all)),
  ];
}

/** Keeps the first few stalls, and adds one line that counts the others. */
export function worstStalls(stalls: readonly Problem[], most: number): Problem[] {
  const [next, ...rest] = stalls.slice(most);
  if (!next || rest.length === 0) return [...stalls];
  const queues = [next, ...rest].flatMap(({ troubles = [] }) => troubles.map(({ about }) => about));
  const where =
    queues.length === 0 ? "" : `, in ${queues.length === 1 ? "queue" : "queues"} ${listed(queues)}`;
  const text = `There are ${count(rest.length + 1)} more stalls${where}.`;
  return [...stalls.slice(0, most), { ...next, text, hint: null, link: "/queues" }];
}

/** The stalls that block other work now. Their troubles stay open for a minute longer. */
export function blockingStalls(state: State, time: number, watch: ProgressWatch): Observation[] {
  return ofProgress(state, time, watch).flatMap(({ troubles = [] }) => troubles);
}

/** The name by which commands take the task that is to blame. */
function blamedName({ job, attempt }: WorkStall): string {
  return attempt && job.tasks.count > 1 ? `${shortId(job.id)}/${attempt.task}` : shortId(job.id);
}

/** "job 4f2a (charge) has made no progress for 1m 10s on worker w1, and usually takes 5 ms" */
export function silenceText(stall: WorkStall): string {
  const { job, attempt, awaited, silentMs, usualMs, isDeadlock } = stall;
  const what = attempt && job.tasks.count > 1 ? "task" : "job";
  const where = attempt ? ` on worker ${attempt.worker.info.id}` : "";
  const silent = `${what} ${blamedName(stall)} (${job.spec.task}) has made no progress for ${duration(silentMs)}${where}`;
  if (isDeadlock) {
    const other = awaited ? `job ${shortId(awaited.id)} (${awaited.spec.task})` : "work";
    return `${silent}. It is in a deadlock: it is waiting for ${other}, which cannot finish before it does`;
  }
  return attempt && usualMs !== null
    ? `${silent}, and usually takes ${duration(Math.max(1, usualMs))}`
    : silent;
}

export interface Remedy {
  readonly text: string;
  readonly command: string;
}

export function remedyOf(stall: WorkStall): Remedy {
  const { job, attempt, isDeadlock } = stall;
  const name = blamedName(stall);
  const cancel = `skein ${name.includes("/") ? "task" : "job"} cancel ${name}`;
  const worker = attempt?.worker.info.id;
  const restart = (text: string) => ({ text, command: `skein worker get ${worker}` });
  if (attempt && isTerminating(job.tasks, attempt.task))
    return restart(
      `Restart worker ${worker}, because it has not stopped ${name}, which has ended.`,
    );
  if (job.spec.undoOf && attempt) {
    const first = isDeadlock
      ? "Cancel the job that it is waiting for"
      : "If it hangs, restart its worker, and set timeouts.run";
    return restart(
      `${first}. Do not cancel ${name}: it is an undo, so its work would stay unreversed.`,
    );
  }
  if (isDeadlock) {
    const text = `Cancel ${name}. If a limit blocks the awaited job, raise it, or wait with ctx.invoke, which holds no place.`;
    return { text, command: cancel };
  }
  if (!attempt) return { text: `Find out why ${name} cannot start.`, command: `skein why ${name}` };
  const [limit, report] =
    job.spec.code.kind === "command"
      ? ["--timeout", "print its progress"]
      : ["timeouts.run", "call ctx.progress"];
  const text = `If ${name} hangs, restart its worker to run it again, or cancel it, which runs its undo if it has one. Then set ${limit}. If it is only slow, have it ${report}.`;
  return { text, command: cancel };
}

function blocking(state: State, time: number, queue: string, stall: WorkStall): Problem {
  const { job, attempt, isDeadlock } = stall;
  const { text: remedy, command } = remedyOf(stall);
  const advice = attempt || isDeadlock ? remedy : whyNotStarted(state, time, job);
  const text = `Work in queue "${queue}" is stalled: ${silenceText(stall)}. ${advice}`;
  const facts = {
    app: appOf(state, job),
    waitingApp: appOf(state, stall.blocked),
    job: job.id,
    task: attempt?.task ?? 0,
    attempt: attempt ? attemptOf(job.tasks, attempt.task) : 0,
  };
  return asTrouble(bad(text, command, linkTo(stall)), { name: "WorkStalled", about: queue, facts });
}

function appOf(state: State, job: Job | undefined): string {
  return (job?.spec.code.kind === "app" && state.definitions.get(job.spec.task)?.app.name) || "";
}

/** The job may have changed since the look that found it. */
function whyNotStarted(state: State, time: number, { number }: Job): string {
  const job = state.jobs.get(number);
  if (!job) return "";
  const task = peekFirstReady(job.tasks);
  return explain(state, job, task, time).verdict;
}

function hanging(oldest: WorkStall, all: number): Problem {
  const remedy = remedyOf(oldest).text;
  // Nothing waits for it, and it may only be slow, so the hint is not the command that cancels it.
  const command = `skein why ${blamedName(oldest)}`;
  const silent = silenceText(oldest).replace(/^./, (first) => first.toUpperCase());
  const others = all > 1 ? ` In all, ${count(all)} attempts of this task are stalled.` : "";
  return { ...warn(`${silent}.${others} ${remedy}`, command, linkTo(oldest)), isOfOneTask: true };
}

/** By queue. A new leader measures every silence from its election, which must not make a hung attempt look healthy. */
export function inheritedStalls(state: State, watch: ProgressWatch): Map<string, Problem> {
  const open = [...state.troubles.values()].filter(({ name }) => name === "WorkStalled");
  return new Map(
    open.flatMap((trouble) => continued(state, watch, trouble).map((one) => [trouble.about, one])),
  );
}

function continued(state: State, watch: ProgressWatch, trouble: Trouble): Problem[] {
  const { about, text, hint, facts = {} } = trouble;
  const [id, task, attempt] = [
    String(facts["job"]),
    Number(facts["task"]),
    Number(facts["attempt"]),
  ];
  const job = state.jobs.get(state.jobNumbers.get(id) ?? 0);
  if (!job || attemptOf(job.tasks, task) !== attempt || !watch.isUndecided(state, job, task))
    return [];
  const known = { ...facts, app: String(facts["app"]), job: id, task, attempt };
  return [asTrouble(bad(text, hint, `/jobs/${id}`), { name: "WorkStalled", about, facts: known })];
}

function linkTo({ job, attempt }: WorkStall): string {
  return attempt ? `/jobs/${job.id}/${attempt.task}` : `/jobs/${job.id}`;
}
