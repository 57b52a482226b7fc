// Finds what keeps an erasure from beginning, or from ending (A20).

import { checkDeletion, checkRelatives, type JobName } from "../deletion/delete.ts";
import { isPacked, wholeJob } from "../packing/scanned.ts";
import { refuse, type Refusal } from "../refusal.ts";
import { failedUndoIn, scanBelow } from "../settling/settled.ts";
import type { ScannedJob, State } from "../state.ts";
import { needsUndoIfCancelled } from "../undos/due.ts";
import { hasUndo, owesUndo } from "../undos/status.ts";
import { covers, type Erasure, type ErasureTarget } from "./erasure.ts";
import { isErasedBy } from "./fence.ts";

/** The jobs whose needs do not count in a deletion, because they are erased too. */
export function erasedAmong(state: State, target: ErasureTarget) {
  const has = (number: number) => {
    const job = state.jobs.peek(number);
    return !job || isErasedBy(state, target, job);
  };
  return { has };
}

/** Refuses if another tenant's unfinished job comes after one of these, or is its parent. */
export function checkNeeded(state: State, target: ErasureTarget, jobs: readonly JobName[]) {
  return checkRelatives(state, { jobs, among: erasedAmong(state, target) });
}

/** Also refuses for as long as the job's batch works for another tenant, which an erasure waits for. */
export function checkErasable(state: State, target: ErasureTarget, job: JobName) {
  return checkDeletion(state, { jobs: [job], among: erasedAmong(state, target) });
}

/** Refuses if one of these jobs owes an undo, or would owe one after its cancellation. */
export function checkUndos(
  state: State,
  target: ErasureTarget,
  jobs: readonly JobName[],
): Refusal | undefined {
  for (const { number } of jobs) {
    for (const job of withForeignBelow(state, target, state.jobs.peek(number))) {
      const isOwed = !isPacked(job) && owesUndo(job);
      if (!isOwed && !(hasUndo(state, job) && needsUndoIfCancelled(state, wholeJob(job)))) continue;
      const why = isOwed ? "has an undo that has not succeeded" : "may have work to undo";
      return refuse("conflict", `Job ${job.id} (${job.spec.task}) ${why}.`, {
        hint: 'To cancel the jobs and wait for their undos, pass `undos: "run"` (--undos run). To leave their effects in place, pass "waive".',
      });
    }
  }
  return undefined;
}

/** The job, and those of its outstanding descendants that a search by tenant does not find. */
export function* withForeignBelow(
  state: State,
  target: ErasureTarget,
  job: ScannedJob | undefined,
): Iterable<ScannedJob> {
  if (!job) return;
  yield job;
  if (isPacked(job)) return;
  for (const below of scanBelow(state, job))
    if (!covers(target, below.spec)) yield* withForeignBelow(state, target, below);
}

/** Refuses while an undo has failed, which only manual action can resolve. */
export function checkFailedUndos(state: State, erasure: Erasure): Refusal | undefined {
  for (const number of erasure.waivesUndos ? [] : state.finished) {
    const job = state.jobs.ifUnpacked(number);
    const failed = job && covers(erasure, job.spec) && failedUndoIn(state, job);
    if (failed)
      return refuseFailed(failed, `The undo of job ${failed.id} (${failed.spec.task}) has failed.`);
  }
  return undefined;
}

export function refuseFailed({ id }: JobName, message: string): Refusal {
  return refuse("conflict", message, {
    hint: `The erasure continues once \`skein job recover ${id}\` has succeeded. To give up that work, erase again with \`undos: "waive"\` (--undos waive).`,
  });
}
