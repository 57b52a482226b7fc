// Recognizes the jobs whose deletion concerns no other job in the archive (api/deletion/delete-lone.ts).

import type { CallerRef } from "../../../protocol/apps/caller-id.ts";
import type { JobHead } from "./job-head.ts";

interface Searches {
  mayBeLinked(id: string): boolean;
  /** Whether an earlier job has had this caller's id. A later one would have left a mark on this job. */
  hasPredecessor(caller: CallerRef): boolean;
}

export function isLone(job: JobHead | undefined, searches: Searches): boolean {
  if (!job?.state || job.serves) return false;
  if (job.childOf || job.undoOf || job.retryOf || job.hasChildren || job.isInFlow) return false;
  if (job.retriedBy || job.idReusedBy) return false;
  // A success has no undo, and its retry would have left a mark.
  if (job.state !== "succeeded" && searches.mayBeLinked(job.id)) return false;
  return !job.callerId || !searches.hasPredecessor({ task: job.task, id: job.callerId });
}
