// Finds the task that crashes an application, without failing the others that ran in the same process (H7).
//
// The first loss of a hosted worker is free, and the second makes its running tasks suspects. A worker runs one suspect
// at a time, beside its ordinary tasks. Each further loss therefore counts against one suspect, until that is poison.
//
// A new worker first runs only ordinary tasks. Otherwise crashes caused by the backlog would count against the suspects.
//
// The cause of a loss may still be an ordinary task that ran beside the suspect. Such a task remembers the suspect. If
// it is lost again with no other suspect running, the losses that they shared no longer count against the suspect.
//
// Suspects would block the jobs behind them, so a job whose ready tasks are all suspects is in a class of its own.
// A job that has other ready tasks stays in its class, and those start first.

import { limits } from "../../protocol/limits.ts";
import { taskState } from "../../protocol/model.ts";
import { isEnded } from "../columns.ts";
import { noteSuspect } from "../jobs/suspects.ts";
import type { Job, SharedLoss, State, Worker } from "../state.ts";
import { addTimer } from "../timers.ts";

/** The number of losses that makes a task a suspect. */
const suspectFrom = 2;

/** No task's name begins with a parenthesis, so no class of parents has such a key (see flows/crowds.ts). */
const keySuffix = "\n(suspects)";

/** How many losses of hosted workers count against the task, since it last finished a step. */
export function hostLosses({ suspects }: Job, task: number): number {
  return suspects?.get(task)?.hostLosses ?? 0;
}

export function isSuspect(job: Job, task: number): boolean {
  return hostLosses(job, task) >= suspectFrom;
}

/** How many more losses make the task poison. */
export function lossesLeft(job: Job, task: number): number {
  return Math.max(1, suspectFrom + limits.deathsMax - hostLosses(job, task));
}

/**
 * The application gets time to start and to run its other jobs, before a suspect may crash it again. If the loss has
 * made new suspects, an older one lets them go first, because they may clear it.
 */
export function delayAfterLoss(job: Job, task: number, hasNewSuspects: boolean): number {
  if (!isSuspect(job, task)) return 0;
  const isOlder = hasNewSuspects && hostLosses(job, task) > suspectFrom;
  return (isOlder ? 2 : 1) * limits.suspectDelayMs;
}

/** How much longer the job must wait for this worker to have run without a crash. */
export function probationLeft(job: Job, worker: Worker, time: number): number {
  return worker.hosted && waitsAsSuspect(job) ? Math.max(0, probationEnd(worker) - time) : 0;
}

function probationEnd({ registeredTime }: Worker): number {
  return registeredTime + limits.suspectDelayMs;
}

export function armProbation({ timers }: State, worker: Worker): void {
  if (worker.hosted) addTimer(timers, { at: probationEnd(worker), kind: "probation" });
}

/**
 * Counts the loss of a hosted worker against the tasks that it ran, and returns whether that has made new suspects.
 * Tasks that were sent ahead count too, because any of them may have started.
 * Only `apply` may call this, and only while the tasks are assigned.
 */
export function noteHostLoss(state: State, lost: readonly (readonly [Job, number])[]): boolean {
  const suspects = lost
    .filter(([job, task]) => isSuspect(job, task))
    .map(([job, task]): SharedLoss => [job.number, task, hostLosses(job, task)]);
  for (const [job, task] of lost) {
    const wasSuspect = isSuspect(job, task);
    let shared = job.suspects?.get(task)?.shared ?? [];
    if (suspects.length === (wasSuspect ? 1 : 0)) {
      for (const loss of shared) withdrawLoss(state, loss);
      shared = [];
    } else if (!wasSuspect) shared = [...shared, ...suspects.slice(0, 1)];
    noteSuspect(state, job, task, { hostLosses: hostLosses(job, task) + 1, shared });
  }
  return lost.some(([job, task]) => hostLosses(job, task) === suspectFrom);
}

/** The task remains a suspect, so its job remains in its class. */
function withdrawLoss(state: State, [number, task, lossesBefore]: SharedLoss): void {
  const job = state.jobs.get(number);
  if (!job || isEnded(job.tasks, task) || hostLosses(job, task) <= lossesBefore) return;
  noteSuspect(state, job, task, { hostLosses: lossesBefore });
  state.touched.jobs.add(number);
}

/** A task that has finished a step makes progress, so a long flow outlives any number of restarts. */
export function clearHostLosses(state: State, job: Job, task: number): void {
  if (hostLosses(job, task) > 0) noteSuspect(state, job, task, { hostLosses: 0, shared: [] });
}

/** The job's first ready task that is not a suspect, or -1. */
export function firstUnsuspected(job: Job): number {
  const { state, readyFrom, count } = job.tasks;
  let task = state.indexOf(taskState.ready, readyFrom);
  while (task >= 0 && isSuspect(job, task)) task = state.indexOf(taskState.ready, task + 1);
  return task < count ? task : -1;
}

/** How many of the `count` tasks from `first` on may start together. A suspect starts alone. */
export function runWithoutSuspects(job: Job, first: number, count: number): number {
  if (isSuspect(job, first)) return 1;
  let length = 1;
  while (length < count && !isSuspect(job, first + length)) length++;
  return length;
}

/** The key of the class for a job with ready tasks, if they are all suspects. */
export function suspectsKey(job: Job, base: string): string | undefined {
  return job.suspects && firstUnsuspected(job) < 0 ? base + keySuffix : undefined;
}

/** Whether the job is in a class of suspects. */
export function waitsAsSuspect({ suspects, apartKey }: Job): boolean {
  return suspects !== undefined && apartKey?.endsWith(keySuffix) === true;
}
