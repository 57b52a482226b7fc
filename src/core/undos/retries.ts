// Decides which retries an undo allows (Q19).

import type { JobSpec } from "../../protocol/model.ts";
import { shortId } from "../../text/format.ts";
import { jobNumbered } from "../invariants.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { Job, State } from "../state.ts";
import { allSteps, stepsOf } from "../steps/steps.ts";
import { overtakerOf, refuseOvertaken } from "../settling/retried-undos.ts";
import { failedUndoIn, owingIn, undoingIn } from "../settling/settled.ts";
import { owesUndo } from "./status.ts";

export function checkRetry(
  state: State,
  spec: JobSpec,
  unlessSuperseded = false,
): Refusal | undefined {
  const { retryOf, undoOf } = spec;
  if (retryOf === null) return undefined;
  if (!undoOf) return checkUndone(state, retryOf);
  const refusal = checkRetryOfUndo(state, retryOf, undoOf) ?? checkUndone(state, retryOf);
  if (refusal || !unlessSuperseded) return refusal;
  const successor = overtakerOf(state, spec);
  return successor === undefined ? undefined : refuseOvertaken(retryOf, successor);
}

/**
 * Refuses to run a job again while an undo in or below it has not succeeded, because the retry would repeat an effect
 * that still stands. `part` is where to look, if that is a job which belongs to this one without being below it.
 *
 * The pending undo of another job gives `stalled`, so that the request waits. A program may cancel a parent
 * and retry it immediately.
 */
export function checkUndone(state: State, id: string, part = id): Refusal | undefined {
  const job = jobWithId(state, part);
  if (!job) return undefined;
  const owing = part === id && owesUndo(job) ? job : failedUndoIn(state, job);
  if (owing) return refuseOwed(state, id, owing);
  // A child that is still being cancelled gets its undo in a later turn.
  const pending = owingIn(state, job) ?? (job.ended === "" ? undefined : undoingIn(state, job));
  if (!pending) return undefined;
  const message = `Job ${id} cannot be retried yet, because ${undoText(id, pending)} has not finished.`;
  return refuse("stalled", message, { hint: pendingHint(pending.id), retryAfter: 1 });
}

/** Unlike `checkUndone`, this cannot begin to fail once it has passed for a job that has ended. */
export function checkOwnUndos(state: State, id: string): Refusal | undefined {
  const job = jobWithId(state, id);
  return job && refuseOwed(state, id, job);
}

function refuseOwed(state: State, id: string, owing: Job): Refusal | undefined {
  for (const { undo } of allSteps(owing)) {
    if (!undo) continue;
    if (owing.id !== id && undo.kind !== "failed") continue;
    if (undo.kind === "due") return refuseDue(id);
    const other = jobNumbered(state, undo.job);
    const [has, hint] =
      undo.kind === "running"
        ? [
            "has not finished",
            `Retry it once the undo has succeeded: \`skein why ${shortId(other.id)}\`.`,
          ]
        : ["did not succeed", `${failedUndoHint(state, other)} ${abandonHint(id, owing)}`];
    const message = `Job ${id} cannot be retried, because ${undoText(id, owing)}, job ${other.id}, ${has}.`;
    return refuse("conflict", message, { hint });
  }
  return undefined;
}

function refuseDue(id: string): Refusal {
  const message = `Job ${id} cannot be retried, because its undo has not run yet.`;
  return refuse("conflict", message, { hint: pendingHint(id) });
}

function pendingHint(owing: string): string {
  return `Retry it once the undo has succeeded. \`skein why ${shortId(owing)}\` shows what the undo is waiting for.`;
}

function undoText(id: string, owing: Job): string {
  return owing.id === id
    ? "its undo"
    : `the undo of the related job ${owing.id} (${owing.spec.task})`;
}

function failedUndoHint(state: State, { id, spec }: Job): string {
  const successor = overtakerOf(state, spec);
  return successor === undefined
    ? `Retry the undo first: \`skein job retry ${shortId(id)}\`.`
    : `A retry of the undo could reverse the work of job ${successor}, which has started since. See \`skein why ${shortId(id)}\`.`;
}

function abandonHint(id: string, owing: Job): string {
  const next = owing.id === id ? "start over" : "retry with --from-start";
  return `If the undo cannot succeed, reverse the work manually, run \`skein job delete ${shortId(owing.id)}\`, and ${next}.`;
}

/** A second run of an undo could reverse what a retry of the original has done since. */
function checkRetryOfUndo(
  state: State,
  id: string,
  { job, task }: NonNullable<JobSpec["undoOf"]>,
): Refusal | undefined {
  const original = jobWithId(state, job);
  const undo = original && stepsOf(original, task)?.undo;
  const latest = undo && undo.kind !== "due" ? state.jobs.get(undo.job) : undefined;
  if (!latest) {
    return refuse(
      "conflict",
      `The undo of task ${job}/${task} has already succeeded and cannot run again.`,
      {
        hint: "There is nothing to retry.",
      },
    );
  }
  if (latest.id === id) return undefined;
  return refuse("conflict", `Job ${id} has already been retried by job ${latest.id}.`, {
    hint: `See that job: \`skein job get ${shortId(latest.id)}\`.`,
  });
}

function jobWithId({ jobs, jobNumbers }: State, id: string): Job | undefined {
  return jobs.get(jobNumbers.get(id) ?? 0);
}
