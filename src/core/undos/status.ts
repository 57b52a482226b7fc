// Answers questions about undos. A task's undo is due when the task ends, then runs as a job, and is forgotten when
// that job has succeeded (Q16). Until then its status is among the task's steps.

import { undoName } from "../../protocol/apps/undos.ts";
import { jobPhases } from "../../protocol/model.ts";
import { parentOf } from "../flows/families.ts";
import type { Job, ScannedJob, State } from "../state.ts";
import { stepsOf, undosIn } from "../steps/steps.ts";
import { keepsRemovedUndo } from "../masters/old-rules.ts";
import { hasOverlappedUndo } from "./removed.ts";

/** Whether a task of this job gets an undo if it ends now. A named job follows the deploys of its app. */
export function hasUndo(state: State, job: ScannedJob): boolean {
  const { spec, waivesUndos } = job;
  const isDefined = spec.code.kind === "app" ? isUndoDefined(state, job) : spec.undo === true;
  return isDefined && !waivesUndos && !spec.gang;
}

/** False if `hasUndo` is false for every unfinished child. It visits only the kinds. */
export function mayChildHaveUndo({ kinds, definitions, removedUndos }: State): boolean {
  for (const { spec, phases } of kinds.byNumber.values()) {
    const { task } = spec;
    if (!phases.some((jobs, index) => jobs > 0 && index >= jobPhases.length)) continue;
    if (spec.undo || definitions.get(task)?.task.undo) return true;
    if (definitions.has(undoName(task)) || removedUndos.has(task)) return true;
  }
  return false;
}

/** A deploy that removes an undo may be a rollback, so a job that may have run the earlier code still gets its undo. */
function isUndoDefined(state: State, job: ScannedJob): boolean {
  if ((state.definitions.get(job.spec.task)?.task ?? job.spec).undo) return true;
  return keepsRemovedUndo(state) && hasOverlappedUndo(state, job);
}

/** Whether one of its tasks has an undo that has not succeeded. */
export function owesUndo(job: Job): boolean {
  if (!job.steps) return false;
  return undosIn(job, "due") + undosIn(job, "running") + undosIn(job, "failed") > 0;
}

/** The job with the task that this one undoes, unless the undo has succeeded or another job has taken it over. */
export function originalOf(state: State, { number, spec: { undoOf } }: Job): Job | undefined {
  const original = undoOf && state.jobs.get(state.jobNumbers.get(undoOf.job) ?? 0);
  const undo = original && stepsOf(original, undoOf.task)?.undo;
  return undo && undo.kind !== "due" && undo.job === number ? original : undefined;
}

/** Whether a child must stay in its family, because an undo above it may have to wait for it (Q18). */
export function isAwaited(state: State, child: Job): boolean {
  if (!isUnwinding(state, child)) return false;
  for (let above = parentOf(state, child); above; above = parentOf(state, above)) {
    if (hasUndo(state, above) || owesUndo(above)) return true;
  }
  return false;
}

/** Whether the job has ended or is being stopped, but its attempts, batches, children or undos may still have effects. */
export function isUnwinding(state: State, job: Job): boolean {
  if (job.ended === "") return job.stopping !== null;
  if (job.tasks.terminating > 0 || job.flow?.families.size) return true;
  return hasPendingUndo(job) || state.batching.byJob.has(job.number);
}

/** Whether one of its tasks has an undo that has not ended. */
export function hasPendingUndo(job: Job): boolean {
  return undosIn(job, "due") + undosIn(job, "running") > 0;
}
