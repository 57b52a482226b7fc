// Recognizes the failed jobs whose retry depends on nothing but their own row (api/jobs/plain-retries.ts).

import { endReasons } from "../../../protocol/model.ts";
import type { JobHead } from "./job-head.ts";
import type { JobJson } from "./job-json.ts";

/** What the submit of a retry needs of its original. */
export type RetriedJob = Pick<
  JobJson,
  "id" | "number" | "task" | "tasks" | "state" | "spec" | "callerId" | "idReusedBy"
>;

export interface PlainFailure {
  readonly job: RetriedJob;
  /** The input line of its only task, in a buffer of its own. */
  readonly input: Uint8Array;
}

interface TaskLookups {
  hasRecords(): boolean;
  /** The code of its task's end reason. */
  code(): number | undefined;
}

/** An undo leaves a record, and a retry leaves a mark on a named job, so neither needs a search. */
export function isPlainFailure(job: JobHead, task: TaskLookups): boolean {
  if (job.state !== "failed" || job.code !== "app" || job.tasks !== 1) return false;
  if (job.childOf || job.undoOf || job.retryOf || job.hasChildren || job.isInvoked) return false;
  if (job.retriedBy || job.replacedBy || job.idReusedBy || job.isCancelledLate) return false;
  if (job.isIncomplete || job.isUnique || job.hasUpstream || job.serves) return false;
  if (job.isBatched || task.hasRecords()) return false;
  const code = task.code();
  return code !== undefined && code !== endReasons.markedFailed.code;
}
