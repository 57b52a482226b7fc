// An attempt that has long ignored its abort on a hosted worker is overdue (H8). It lends its place on the worker and
// in its queue, as a sleeping one does. Its code is still running, so it keeps its key and its task.
//
// It takes the place back just before it ends or is released, so whatever frees an attempt finds it awake.

import type { JobNumber, WorkerNumber } from "../../protocol/ids.ts";
import { lend, takeBack } from "../accounting.ts";
import { noteAsked, type Actor } from "../audit.ts";
import { attemptOf, workerOf } from "../columns.ts";
import type { AttemptName } from "../flows/flow.ts";
import { stopWaiting } from "../flows/sleep.ts";
import { jobNumbered, present } from "../invariants.ts";
import { mayWrite } from "../masters/level-table.ts";
import { isOnAny } from "../on-worker.ts";
import type { Answer } from "../refusal.ts";
import type { Job, State, Worker } from "../state.ts";
import { emit, type Turn } from "../turn.ts";

export interface AttemptOverdue extends AttemptName {
  readonly kind: "attemptOverdue";
  readonly v: 1;
}

export interface NoteOverdueRequest {
  readonly kind: "noteOverdue";
  readonly worker: WorkerNumber;
  readonly attempts: readonly AttemptName[];
}

/** Below the entry's level, the attempt keeps its place too. The worker repeats its list, so a later request frees it. */
export function noteOverdue(turn: Turn, request: NoteOverdueRequest): Answer {
  const { state } = turn;
  const worker = state.workers.get(request.worker);
  if (!worker?.hosted || !mayWrite(state, "attemptOverdue")) return { ok: true };
  for (const name of request.attempts) {
    const { task, attempt } = name;
    const job = jobRunningOn(state, worker, name);
    if (job && !isOverdue(state, job, task))
      emit(turn, { kind: "attemptOverdue", v: 1, job: job.number, task, attempt });
  }
  return { ok: true };
}

/** Returns the attempt's job if the state still waits for this worker to report the attempt's end. */
export function jobRunningOn(
  { jobs }: State,
  worker: Worker,
  { job: number, task, attempt }: AttemptName,
): Job | undefined {
  const job = worker.active.has(number) || worker.aheadCount > 0 ? jobs.get(number) : undefined;
  if (!job || task >= job.tasks.count || !isOnAny(job.tasks, task)) return undefined;
  const isSame = attemptOf(job.tasks, task) === attempt;
  return isSame && workerOf(job.tasks, task) === worker.number ? job : undefined;
}

export function isOverdue({ workers }: State, job: Job, task: number): boolean {
  return workers.get(workerOf(job.tasks, task))?.overdue?.get(job.number)?.includes(task) === true;
}

export function applyAttemptOverdue(state: State, { job: number, task }: AttemptOverdue): void {
  const job = jobNumbered(state, number);
  const worker = present(state.workers.get(workerOf(job.tasks, task)), "an attempt's worker");
  // An attempt has only one place to lend.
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

export interface NoteAbandonRequest {
  readonly kind: "noteAbandon";
  /** The task's name. */
  readonly on: string;
  readonly actor: Actor;
}

/** Records who has abandoned an attempt. The worker's report then ends it. The previous release cannot show this action. */
export function noteAbandon(turn: Turn, { on, actor }: NoteAbandonRequest): Answer {
  if (mayWrite(turn.state, "attemptOverdue")) noteAsked(turn, { what: "abandonTask", on, actor });
  return { ok: true };
}
