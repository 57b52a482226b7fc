// Decides which retries an undo allows (Q19).

import type { JobSpec } from "../../protocol/model.ts";
import { shortId } from "../../protocol/text.ts";
import { jobNumbered } from "../invariants.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { Job, State } from "../state.ts";
import { allSteps, stepsOf } from "../steps/steps.ts";
import { overtakerOf, refuseOvertaken } from "../settling/retried-undos.ts";

export function checkRetry(
  state: State,
  spec: JobSpec,
  unlessSuperseded = false,
): Refusal | undefined {
  const { retryOf, undoOf } = spec;
  if (retryOf === null) return undefined;
  if (!undoOf) return checkUndone(state, retryOf);
  const refusal = checkRetryOfUndo(state, retryOf, undoOf);
  if (refusal || !unlessSuperseded) return refusal;
  const successor = overtakerOf(state, spec);
  return successor === undefined ? undefined : refuseOvertaken(retryOf, successor);
}

/** Refuses to run a job again while one of its undos has not succeeded. Such a job is always in the state. */
export function checkUndone(state: State, id: string): Refusal | undefined {
  const job = jobWithId(state, id);
  for (const { undo } of job ? allSteps(job) : []) {
    if (!undo) continue;
    if (undo.kind === "due") {
      return refuse("conflict", `Job ${id} cannot be retried, because its undo has not run yet.`, {
        hint: `Retry it once the undo has succeeded. \`skein why ${shortId(id)}\` shows what the undo is waiting for.`,
      });
    }
    const other = state.jobs.get(undo.job)?.id ?? "";
    const [has, hint] =
      undo.kind === "running"
        ? [
            "has not finished",
            `Retry it once the undo has succeeded: \`skein why ${shortId(other)}\`.`,
          ]
        : ["did not succeed", failedUndoHint(state, jobNumbered(state, undo.job))];
    const message = `Job ${id} cannot be retried, because its undo, job ${other}, ${has}.`;
    return refuse("conflict", message, { hint });
  }
  return undefined;
}

function failedUndoHint(state: State, { id, spec }: Job): string {
  const successor = overtakerOf(state, spec);
  return successor === undefined
    ? `Retry the undo first: \`skein job retry ${shortId(id)}\`.`
    : `A retry of the undo could reverse the work of job ${successor}, which has started since. See \`skein why ${shortId(id)}\`.`;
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
