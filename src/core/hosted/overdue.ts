// An attempt that has long ignored its abort on a hosted worker is overdue (H8). It lends its permit on the worker and
// in its queue, as a sleeping one does. Its code is still running, so it keeps its key and its task.
//
// It takes the permit back just before it ends or is released, so whatever frees an attempt finds it awake.

import type { JobNumber } from "../../protocol/ids.ts";
import { lend, takeBack } from "../accounting.ts";
import { workerOf } from "../columns.ts";
import type { AttemptOverdue } from "../flows/entries.ts";
import { stopWaiting } from "../flows/sleep.ts";
import { jobNumbered, present } from "../invariants.ts";
import type { Job, State, Worker } from "../state.ts";

export function isOverdue({ workers }: State, job: Job, task: number): boolean {
  return workers.get(workerOf(job.tasks, task))?.overdue?.get(job.number)?.includes(task) === true;
}

export function applyAttemptOverdue(state: State, { job: number, task }: AttemptOverdue): void {
  const job = jobNumbered(state, number);
  const worker = present(state.workers.get(workerOf(job.tasks, task)), "an attempt's worker");
  // An attempt has only one permit to lend.
  stopWaiting(state, job, task);
  lend(state, worker, job);
  setOverdue(state, worker, job, [...(worker.overdue?.get(number) ?? []), task]);
}

/** Called before any attempt ends or is released. */
export function endOverdue(state: State, job: Job, task: number): void {
  const worker = state.workers.get(workerOf(job.tasks, task));
  const tasks = worker?.overdue?.get(job.number);
  if (!worker || !tasks?.includes(task)) return;
  takeBack(state, worker, job);
  const others = tasks.filter((one) => one !== task);
  setOverdue(state, worker, job, others);
}

function setOverdue(state: State, worker: Worker, job: Job, tasks: readonly number[]): void {
  const all = worker.overdue ?? new Map<JobNumber, readonly number[]>();
  queueOf(state, job).overdue += tasks.length - (all.get(job.number)?.length ?? 0);
  if (tasks.length > 0) all.set(job.number, tasks);
  else all.delete(job.number);
  worker.overdue = all.size > 0 ? all : undefined;
  state.touched.workers.add(worker.number);
}

/** Called when a snapshot is loaded. */
export function deriveOverdue(state: State, { overdue }: Worker): void {
  for (const [number, tasks] of overdue ?? [])
    queueOf(state, jobNumbered(state, number)).overdue += tasks.length;
}

function queueOf({ queues }: State, { spec }: Job) {
  return present(queues.get(spec.queue), "queue");
}
