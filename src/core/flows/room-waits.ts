// An attempt sleeps while one of its calls waits for room (P12), so that the jobs which would make room can use its permit.
// Only its worker knows of the wait, because the call may have used any token. The worker repeats its complete list.

import type { WorkerNumber } from "../../protocol/ids.ts";
import { workerOf } from "../columns.ts";
import { isOverdue } from "../hosted/overdue.ts";
import { mayWrite } from "../masters/level-table.ts";
import type { Answer } from "../refusal.ts";
import type { State } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { runningJob } from "./children.ts";
import type { RoomAwaited } from "./entries.ts";
import { awaitsRoom } from "./families.ts";
import type { AttemptName } from "./flow.ts";
import { sleepersOn } from "./sleep.ts";

export interface RoomWaitsRequest {
  readonly kind: "roomWaits";
  readonly worker: WorkerNumber;
  /** All attempts of the worker that are waiting for room. */
  readonly attempts: readonly AttemptName[];
}

export function roomWaits(turn: Turn, request: RoomWaitsRequest): Answer {
  for (const entry of roomWaitChanges(turn.state, request)) emit(turn, entry);
  return { ok: true };
}

/** The entries that make the state agree with the worker's list. */
export function roomWaitChanges(state: State, request: RoomWaitsRequest): RoomAwaited[] {
  if (request.attempts.length === 0 && state.asleep.size === 0) return [];
  const worker = state.workers.get(request.worker);
  if (!worker || !mayWrite(state, "roomAwaited")) return [];
  const changes: RoomAwaited[] = [];
  const listed = new Set<string>();
  for (const name of request.attempts) {
    const { task, attempt } = name;
    const job = runningJob(state, name);
    if (!job || workerOf(job.tasks, task) !== worker.number) continue;
    if (listed.has(`${job.number}/${task}`)) continue;
    listed.add(`${job.number}/${task}`);
    if (job.spec.serves || job.spec.gang || isOverdue(state, job, task)) continue;
    if (!awaitsRoom(job, task))
      changes.push({ kind: "roomAwaited", v: 1, job: job.number, task, attempt, on: true });
  }
  for (const { job: number, first: task, attempt } of sleepersOn(state, worker)) {
    const job = state.jobs.get(number);
    if (job && awaitsRoom(job, task) && !listed.has(`${number}/${task}`))
      changes.push({ kind: "roomAwaited", v: 1, job: number, task, attempt, on: false });
  }
  return changes;
}
