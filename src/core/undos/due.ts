// Marks a task's undo as due, while the entry that ends the task is applied (Q16). A worker may hold attempts that it
// has not started, so an assignment alone does not require an undo. But an attempt counts as started unless it is known
// not to have.

import { endReasons } from "../../protocol/model.ts";
import { attemptOf, isEnded, isTerminating } from "../columns.ts";
import { dropReader } from "../deletion/readers.ts";
import { dropInput } from "../parts.ts";
import type { Job, State } from "../state.ts";
import { changeSteps, dropSteps, setUndo } from "../steps/hold.ts";
import { stepsOf, type UndoStatus } from "../steps/steps.ts";
import { hasUndo, owesUndo } from "./status.ts";
import { countsEventsAsEffects } from "../masters/old-rules.ts";

const due: UndoStatus = { kind: "due" };

/** Called just before a task ends without success. If it returns true, the task's input must stay. */
export function markUndoDue(state: State, job: Job, task: number): boolean {
  if (!hasUndo(state, job) || !mayHaveEffects(state, job, task)) return false;
  setUndo(state, job, task, due);
  return true;
}

/** Whether cancelling the job now would make an undo due. */
export function needsUndoIfCancelled(state: State, job: Job): boolean {
  if (job.ended !== "" || !hasUndo(state, job)) return false;
  for (let task = 0; task < job.tasks.count; task++) {
    if (!isEnded(job.tasks, task) && mayHaveEffects(state, job, task)) return true;
  }
  return false;
}

/** Inherited steps, and an accepted event such as a payment, are effects even before the first attempt. */
function mayHaveEffects(state: State, job: Job, task: number): boolean {
  const { unstarted = 0, used = 0, events = [] } = stepsOf(job, task) ?? {};
  if (events.length > 0 && countsEventsAsEffects(state)) return true;
  return attemptOf(job.tasks, task) > unstarted || used > 0;
}

const unstartedCodes: ReadonlySet<number> = new Set(
  (
    ["givenBack", "badInput", "load", "insideTask", "noEnvironment", "environmentFailed"] as const
  ).map((name) => endReasons[name].code),
);

/** Whether an attempt that ends for this reason has not called the task's function. */
export function isUnstartedEnd(code: number): boolean {
  return unstartedCodes.has(code);
}

/** Called when the task's latest attempt has ended without starting. */
export function noteUnstarted(state: State, job: Job, task: number): void {
  const attempt = attemptOf(job.tasks, task);
  const { unstarted = 0, undo } = stepsOf(job, task) ?? {};
  if (unstarted !== attempt - 1 || !(undo ?? hasUndo(state, job))) return;
  changeSteps(state, job, task, (steps) => void (steps.unstarted = attempt));
  if (undo && !mayHaveEffects(state, job, task)) forgetUndo(state, job, task);
}

/** Call this whenever an ended task's attempt is released, or its last child has left. */
export function noteUndoReady(state: State, job: Job, task: number): void {
  const steps = stepsOf(job, task);
  if (steps?.undo?.kind !== "due" || isTerminating(job.tasks, task)) return;
  if (!job.flow?.families.has(task)) state.undosReady.set(steps, job);
}

/** The undo has succeeded, or is not wanted. The caller must check whether the job can retire. */
export function forgetUndo(state: State, job: Job, task: number): void {
  if (stepsOf(job, task)?.undo?.kind === "due") dropInput(state, job, task);
  setUndo(state, job, task, undefined);
  if (!isTerminating(job.tasks, task)) dropSteps(state, job, task);
  if (job.ended !== "" && !owesUndo(job)) dropReader(state, job);
}
