// Reports failed undos. One is enough, because it stands for a refund or a release that is still owed, and nobody waits
// for its result. The state keeps such a job until its undo succeeds or it is deleted (Q19), so no restart forgets it.

import { present } from "../../../core/invariants.ts";
import type { Job, State } from "../../../core/state.ts";
import { allSteps, undosIn } from "../../../core/steps/steps.ts";
import { isTerm } from "../../../protocol/filter-fields.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { count, shortId } from "../../../protocol/text.ts";
import { asTrouble, warn, type Problem } from "./problem.ts";

interface FailedUndos {
  oldest: Job;
  undos: number;
}

/** One problem per task, beginning with the oldest job. */
export function ofUndos(state: State): Problem[] {
  return failedUndosByTask(state)
    .toSorted((a, b) => a.oldest.number - b.oldest.number)
    .slice(0, pastLimits.troublesEachMax)
    .map((failed) => problemOf(state, failed));
}

export function countFailedUndos(state: State): number {
  return failedUndosByTask(state).reduce((sum, { undos }) => sum + undos, 0);
}

function failedUndosByTask({ failedUndos }: State): FailedUndos[] {
  const byTask = new Map<string, FailedUndos>();
  for (const job of failedUndos) {
    const failed = byTask.get(job.spec.task) ?? { oldest: job, undos: 0 };
    if (job.number < failed.oldest.number) failed.oldest = job;
    failed.undos += undosIn(job, "failed");
    byTask.set(job.spec.task, failed);
  }
  return [...byTask.values()];
}

function problemOf(state: State, { oldest, undos }: FailedUndos): Problem {
  const { task } = oldest.spec;
  const undo = present(failedUndoOf(state, oldest), "the failed undo");
  const end = undo.ended === "cancelled" ? "was cancelled" : "failed";
  const first = `The undo of job ${shortId(oldest.id)} (${task}) ${end}, so its work has not been reversed.`;
  const all = undos > 1 ? ` In all, ${count(undos)} undos of ${task} need a retry.` : "";
  const problem = warn(first + all, `skein job retry ${shortId(undo.id)}`, `/jobs/${undo.id}`);
  const failures = `${isTerm("undoOf", oldest.id)} state:failed`;
  return asTrouble({ ...problem, failures }, { name: "UndoFailed", about: task });
}

function failedUndoOf({ jobs }: State, job: Job): Job | undefined {
  for (const { undo } of allSteps(job)) if (undo?.kind === "failed") return jobs.get(undo.job);
  return undefined;
}
