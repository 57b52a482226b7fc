// Finds the jobs above a job in the archive: its parent or the job that it undoes, and theirs.

import { idAbove } from "../../../core/settling/settled.ts";
import type { JobSpec } from "../../../protocol/model.ts";
import { stepLabel } from "../../../protocol/model/steps.ts";
import type { ArchiveReads } from "./archive.ts";
import { decodeJob, type JobJson } from "./job-json.ts";

export interface Ancestor {
  readonly job: JobJson;
  /** Its task that the line comes from. */
  readonly task: number;
  /** Whether the line from this job down passes through an undo. */
  readonly isAboveUndo: boolean;
}

/** Nearest first. The list ends at a job that is no longer retained. */
export async function ancestorsOf(archive: ArchiveReads, start: JobSpec): Promise<Ancestor[]> {
  const ancestors: Ancestor[] = [];
  let isAboveUndo = false;
  for (let spec = start; ;) {
    // The manual retry of an invoked child has no parent, but still belongs to that of its original.
    const id = idAbove(spec) ?? (stepLabel in spec.labels ? spec.retryOf : null);
    const [row] = id === null ? [] : await archive.job(id);
    if (!row) return ancestors;
    const job = decodeJob(row.json);
    const link = spec.childOf ?? spec.undoOf;
    isAboveUndo ||= spec.undoOf !== undefined;
    if (link) ancestors.push({ job, task: link.task, isAboveUndo });
    spec = job.spec;
  }
}
