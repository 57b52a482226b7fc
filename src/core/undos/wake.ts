// Ends the backoffs that delay an undo, because a recovery signals that the outage is over (I21). That includes the
// backoffs of the undo's children, which the undo waits for.

import { limits } from "../../protocol/limits.ts";
import { taskState } from "../../protocol/model.ts";
import { sinceOf, stateOf } from "../columns.ts";
import { isHeld } from "../flows/held.ts";
import { wholeIfGang } from "../gangs/gang.ts";
import { hasOutgrown } from "../memory/outgrown.ts";
import { isParked } from "../parking/parking.ts";
import type { Answer } from "../refusal.ts";
import type { Job, State } from "../state.ts";
import { stepBackoffsOf } from "../steps/backoffs.ts";
import { endStepBackoffs } from "../steps/record.ts";
import { isSuspended } from "../steps/steps.ts";
import { emit, type Turn } from "../turn.ts";

export interface WakeUndoRequest {
  readonly kind: "wakeUndo";
  readonly job: number;
}

export function wakeUndo(turn: Turn, request: WakeUndoRequest): Answer {
  const undo = turn.state.jobs.get(request.job);
  for (const { job, task } of undo?.spec.undoOf ? backoffsIn(turn.state, undo) : []) {
    // That already wakes a task which waits for a step's next try.
    endStepBackoffs(turn, job, task);
    if (stateOf(job.tasks, task) === taskState.backoff)
      emit(turn, { kind: "woken", v: 1, job: job.number, ...wholeIfGang(job, task, 1) });
  }
  return { ok: true };
}

/** The time until the last of those backoffs ends, if there are any. */
export function undoBackoffMs(state: State, undo: Job): number | undefined {
  const ends = backoffsIn(state, undo).map(({ until }) => until - state.time);
  return ends.length === 0 ? undefined : Math.max(0, ...ends);
}

interface Backoff {
  readonly job: Job;
  readonly task: number;
  readonly until: number;
}

/** Finds at most one slice of backoffs (K7). The others expire normally. */
function backoffsIn(state: State, undo: Job): Backoff[] {
  const found: Backoff[] = [];
  const jobs = [undo];
  // The loop also visits the children that it adds.
  for (const job of jobs) {
    if (job.ended !== "" || job.stopping !== null) continue;
    const count = job.tasks.counts[taskState.backoff] ? job.tasks.count : 0;
    for (let task = 0; task < count && found.length < limits.sliceTasksMax; task++) {
      const until = backoffEndOf(job, task);
      if (until !== undefined) found.push({ job, task, until });
    }
    for (const { children } of job.flow?.families.values() ?? []) {
      for (const number of children.keys()) {
        const child = state.jobs.get(number);
        if (child) jobs.push(child);
      }
    }
  }
  return found;
}

/** The state `backoff` also covers waits that no failure has caused, and those that only a person ends. */
function backoffEndOf(job: Job, task: number): number | undefined {
  if (stateOf(job.tasks, task) !== taskState.backoff) return undefined;
  if (isHeld(job, task) || isParked(job, task) || hasOutgrown(job, task)) return undefined;
  const ofSteps = stepBackoffsOf(job, task).map(({ time }) => time);
  const ends = isSuspended(job, task) ? ofSteps : [...ofSteps, sinceOf(job, task)];
  return ends.length === 0 ? undefined : Math.max(...ends);
}
