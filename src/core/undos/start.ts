// Creates the jobs of undos. The entry that adds the job also clears the status "due", so each task gets exactly one
// undo job, whichever master leads (Q17).

import { undoName } from "../../protocol/apps/undos.ts";
import type { JobSpec } from "../../protocol/model.ts";
import { inheritedBy, type FieldWithRule } from "../../protocol/model/job-inheritance.ts";
import { listLabel, stepLabel } from "../../protocol/model/steps.ts";
import { jobIdOf } from "../hooks/fire.ts";
import { present } from "../invariants.ts";
import { createJob } from "../jobs/create.ts";
import { wholeSpec } from "../jobs/kinds.ts";
import { inputsOf } from "../parts.ts";
import type { Job } from "../state.ts";
import type { Turn } from "../turn.ts";
import { originOfUndo } from "../steps/origin.ts";
import { retryOfUndo } from "../apps/policy.ts";

/** An input has up to 16 KiB, and they all go into one batch. */
const undosPerTurn = 200;

export function startUndos(turn: Turn): void {
  let left = undosPerTurn;
  for (const [{ task }, job] of turn.state.undosReady) {
    if (left-- === 0) return;
    const bytes = present(inputsOf(job, task), "the input of a task whose undo is due");
    // The original keeps the stored payloads that the input names.
    const parts = [{ bytes, count: 1, sum: bytes.length, payloads: [] }];
    const rest = { key: null, open: false, archived: new Map(), strictQueues: false };
    // Admission control is skipped, because there is no caller to receive a refusal.
    createJob(turn, {
      kind: "submit",
      id: jobIdOf(turn),
      spec: specOfUndo(job, task),
      parts,
      ...rest,
    });
  }
}

/**
 * An undo runs where its task did, and with the same policy except for `undoRetry`. Nothing delays it, replaces it or
 * hides its failure.
 */
export function specOfUndo(job: Job, task: number): JobSpec {
  const { labels: original, ...spec } = inheritedBy("undo", wholeSpec(job));
  const { [stepLabel]: _step, [listLabel]: _list, ...labels } = original;
  const origin = originOfUndo(job, task);
  const own: Partial<JobSpec> & Required<Pick<JobSpec, FieldWithRule<"undo", "custom">>> = {
    task: undoName(spec.task),
    undoOf: { job: job.id, task },
    ...(origin && { origin }),
    labels,
    retry: retryOfUndo(job.spec),
    timeouts: { ...spec.timeouts, queuedMs: 0 },
    onFailure: "continue",
    delayMs: 0,
    after: [],
    retryOf: null,
  };
  return { ...spec, ...own };
}
