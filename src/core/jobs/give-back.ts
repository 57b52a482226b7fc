// Handles the attempts that a worker gives back in a report.

import { endReasons } from "../../protocol/model.ts";
import { unbookUnstarted } from "../accounting.ts";
import { attemptOf, isTerminating } from "../columns.ts";
import { memberOf } from "../batching/members.ts";
import { settleBatches } from "../batching/settle.ts";
import { noteService, type Effect } from "../effect.ts";
import type { Unassigned } from "../entry.ts";
import { memberLeft } from "../gangs/reports.ts";
import { jobNumbered, present } from "../invariants.ts";
import type { Job, State, Worker } from "../state.ts";
import { isCurrent, isTerminatingAttempt, touch, unassignRange } from "../tasks.ts";
import { emit, type Turn } from "../turn.ts";
import { noteUnstarted } from "../undos/due.ts";
import { owesUndo } from "../undos/status.ts";

export interface Returned {
  readonly job: number;
  readonly first: number;
  readonly count: number;
  readonly attempt: number;
}

/** Makes tasks ready again, uncharged, whose attempts were recalled or declined before they started. */
export function giveBack(turn: Turn, worker: Worker, range: Returned): void {
  const job = turn.state.jobs.get(range.job);
  if (!job) return;
  const released: number[] = [];
  const over = Math.min(range.first + range.count, job.tasks.count);
  for (let task = range.first; task < over; task++) {
    if (
      isTerminating(job.tasks, task) &&
      isTerminatingAttempt(job, task, range.attempt, worker.number)
    ) {
      released.push(task);
      continue;
    }
    if (!isCurrent(job, task, range.attempt, worker.number)) continue;
    if (job.gang) {
      memberLeft(turn, job, task, "givenBack");
      continue;
    }
    let end = task + 1;
    while (end < over && isCurrent(job, end, range.attempt, worker.number)) end++;
    const count = end - task;
    emit(turn, {
      kind: "unassigned",
      v: 1,
      job: job.number,
      worker: worker.number,
      first: task,
      count,
    });
    task = end - 1;
  }
  releaseTasks(turn, worker, job, { tasks: released, areUnstarted: true });
}

/** Releases the attempts of ended tasks. Whether they had started matters only to an undo. */
export function releaseTasks(
  turn: Turn,
  { number: worker }: Worker,
  job: Job,
  { tasks, areUnstarted }: { readonly tasks: readonly number[]; readonly areUnstarted: boolean },
): void {
  if (tasks.length === 0) return;
  const v = areUnstarted && owesUndo(job) ? 2 : 1;
  emit(turn, { kind: "released", v, job: job.number, worker, tasks });
}

export function applyUnassigned(state: State, entry: Unassigned, effects: Effect[]): void {
  const job = jobNumbered(state, entry.job);
  const worker = present(state.workers.get(entry.worker), `worker ${entry.worker}`);
  let booked = entry.count;
  for (let task = entry.first; task < entry.first + entry.count; task++) {
    if (job.spec.batch && memberOf(state, job, task)) booked--;
    noteUnstarted(state, job, task);
    effects.push({
      kind: "attempt",
      job: job.number,
      task,
      attempt: attemptOf(job.tasks, task),
      worker: worker.number,
      reason: endReasons.givenBack.code,
      charged: false,
      started: 0,
      micros: 0,
      logBytes: 0,
      error: null,
    });
  }
  unassignRange(state, job, entry.first, entry.count);
  unbookUnstarted(state, worker, job, booked);
  settleBatches(state);
  noteService(job.spec, effects);
  touch(state, job, worker);
}
