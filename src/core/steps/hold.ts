// Changes the step state of a job, and keeps the memory estimate, the digest and the counts consistent with it.
//
// The columns of a task that has run take more memory than all the rest of its job. So a job whose only task is
// suspended is dormant: it shares its columns with all such jobs that have had as many attempts and failures (Q8).

import { bytesOfColumns, isLean, isDormant, ownColumns, dormantColumns } from "../columns.ts";
import { present } from "../invariants.ts";
import { countPhase } from "../jobs/phases.ts";
import { noteUnderway } from "../jobs/underway.ts";
import type { Job, State } from "../state.ts";
import { sumSteps } from "../sums.ts";
import { bytesOfSteps, nothing, stepsOf } from "./steps.ts";
import type { ManySteps, TaskSteps, UndoStatus } from "./steps.ts";
import { keepsStepsWhileRunning } from "../masters/old-rules.ts";
import { withheldKey } from "../lost-commits/commit-loss.ts";
import { dropWaits } from "../call-limits/lanes.ts";

/** Calls `change` with the task's steps, which are created on first use. Only `apply` may call this. */
export function changeSteps(
  state: State,
  job: Job,
  task: number,
  change: (steps: TaskSteps) => void,
): void {
  const known = stepsOf(job, task);
  if (known) count(state, job, known, -1);
  const steps = known ?? addSteps(job, noSteps(task));
  change(steps);
  count(state, job, steps, 1);
}

/** All `TaskSteps` objects are created here, so that V8 gives them the same shape. */
export function noSteps(task: number): TaskSteps {
  // oxfmt-ignore
  return {
    task, count: 0, used: 0, bytes: 0, attempt: 0, request: 0, lastEnd: 0, isSuspended: false, confirmBy: 0,
    waits: nothing, events: nothing, missed: nothing, unstarted: 0, undo: undefined,
  };
}

export function addSteps(job: Job, steps: TaskSteps): TaskSteps {
  const before = job.steps;
  if (!before) return (job.steps = steps);
  if ("byTask" in before) addTo(before, steps);
  else {
    job.steps = { byTask: new Map(), suspended: 0, undos: { due: 0, running: 0, failed: 0 } };
    addTo(job.steps, before);
    addTo(job.steps, steps);
  }
  return steps;
}

function addTo(many: ManySteps, steps: TaskSteps): void {
  many.byTask.set(steps.task, steps);
  many.suspended += Number(steps.isSuspended);
  if (steps.undo) many.undos[steps.undo.kind]++;
}

export function setUndo(state: State, job: Job, task: number, undo: UndoStatus | undefined): void {
  changeSteps(state, job, task, (steps) => {
    const counts = job.steps && "byTask" in job.steps ? job.steps.undos : undefined;
    if (counts && steps.undo) counts[steps.undo.kind]--;
    if (counts && undo) counts[undo.kind]++;
    indexUndo(state, steps.undo, undo);
    steps.undo = undo;
    state.undosReady.delete(steps);
  });
}

/** Once an undo has a job, its status changes only when that job succeeds, fails or is retried. */
function indexUndo({ failedUndos }: State, before?: UndoStatus, after?: UndoStatus): void {
  if (!before || before.kind === "due") return;
  failedUndos.delete(before.job);
  if (after && after.kind !== "due") failedUndos.add(after.job);
}

/** Called just before a task ends. An attempt that is still running may record the steps that it finishes (Q12). */
export function endSteps(state: State, job: Job, task: number, isRunning: boolean): void {
  const { withheld } = state.losses;
  if (withheld.size > 0) withheld.delete(withheldKey(job.number, task));
  if (state.ledger.waitsBegun > 0)
    dropWaits(state, { job: job.number, task }, stepsOf(job, task)?.waits ?? nothing);
  leaveSuspension(state, job, task);
  if (!isRunning || !keepsStepsWhileRunning(state)) dropSteps(state, job, task);
  if (stepsOf(job, task)) changeSteps(state, job, task, (steps) => void (steps.waits = nothing));
}

/** An undo keeps the steps. The payloads of the task's values stay with the job, as those of results do. */
export function dropSteps(state: State, job: Job, task: number): void {
  const steps = stepsOf(job, task);
  if (!steps || !job.steps || steps.undo) return;
  count(state, job, steps, -1);
  if ("byTask" in job.steps) job.steps.byTask.delete(task);
  if (!("byTask" in job.steps) || job.steps.byTask.size === 0) job.steps = undefined;
}

/** Called when the task has just gone into backoff. */
export function enterSuspension(state: State, job: Job, task: number): void {
  setSuspended(state, job, task, true);
  const { count: tasks, run } = job.tasks;
  if (tasks > 1 || job.open || !isLean(job) || !run) return;
  swapColumns(state, job, 1, () => {
    job.tasks = dormantColumns(run.attempt[0] ?? 0, run.failures[0] ?? 0);
  });
}

/** Must be called before the columns of a task in backoff change. */
export function leaveSuspension(state: State, job: Job, task: number): void {
  if (!stepsOf(job, task)?.isSuspended) return;
  setSuspended(state, job, task, false);
  if (isDormant(job)) swapColumns(state, job, -1, () => void ownColumns(job));
}

function setSuspended(state: State, job: Job, task: number, is: boolean): void {
  countPhase(job, -1);
  changeSteps(state, job, task, (steps) => {
    steps.isSuspended = is;
    steps.confirmBy = 0;
  });
  const sign = is ? 1 : -1;
  if (job.steps && "byTask" in job.steps) job.steps.suspended += sign;
  countPhase(job, 1);
  present(state.queues.get(job.spec.queue), "queue").suspended += sign;
}

function swapColumns(state: State, job: Job, dormant: 1 | -1, swap: () => void): void {
  state.bytes -= bytesOfColumns(job);
  swap();
  state.bytes += bytesOfColumns(job);
  present(state.queues.get(job.spec.queue), "queue").dormant += dormant;
  noteUnderway(state, job);
}

function count(state: State, job: Job, steps: TaskSteps, sign: 1 | -1): void {
  state.bytes += sign * bytesOfSteps(steps);
  sumSteps(job, steps, sign);
  state.touched.jobs.add(job.number);
}
