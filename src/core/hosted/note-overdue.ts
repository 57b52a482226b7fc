// Decides the requests about overdue attempts (overdue.ts): a worker's list of them, and an operator's abandonment.

import type { WorkerNumber } from "../../protocol/ids.ts";
import { noteAsked, type Actor } from "../audit.ts";
import { attemptOf, workerOf } from "../columns.ts";
import { takesPermit } from "../batching/members.ts";
import type { AttemptName } from "../flows/flow.ts";
import { mayWrite } from "../masters/level-table.ts";
import { isOnAny } from "../on-worker.ts";
import type { Answer } from "../refusal.ts";
import type { Job, State, Worker } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { isOverdue } from "./overdue.ts";

export interface NoteOverdueRequest {
  readonly kind: "noteOverdue";
  readonly worker: WorkerNumber;
  readonly attempts: readonly AttemptName[];
}

/**
 * Below the entry's feature level, the attempt keeps its permit. The worker repeats its list, so a later request frees
 * it.
 */
export function noteOverdue(turn: Turn, request: NoteOverdueRequest): Answer {
  const { state } = turn;
  const worker = state.workers.get(request.worker);
  if (!worker?.hosted || !mayWrite(state, "attemptOverdue")) return { ok: true };
  for (const name of request.attempts) {
    const { task, attempt } = name;
    const job = jobRunningOn(state, worker, name);
    if (job && !isOverdue(state, job, task) && takesPermit(state, job, task))
      emit(turn, { kind: "attemptOverdue", v: 1, job: job.number, task, attempt });
  }
  return { ok: true };
}

/** Returns the attempt's job if the state still waits for this worker to report the attempt's end. */
export function jobRunningOn(
  { jobs, batching }: State,
  worker: Worker,
  { job: number, task, attempt }: AttemptName,
): Job | undefined {
  const mayBeHere =
    worker.active.has(number) || worker.aheadCount > 0 || batching.byJob.has(number);
  const job = mayBeHere ? jobs.get(number) : undefined;
  if (!job || task >= job.tasks.count || !isOnAny(job.tasks, task)) return undefined;
  const isSame = attemptOf(job.tasks, task) === attempt;
  return isSame && workerOf(job.tasks, task) === worker.number ? job : undefined;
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
