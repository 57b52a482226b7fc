// A job has at most one retry, so a second request returns the existing retry (I3). The retry of a named job takes over
// the caller's id.

import { SkeinError } from "../../../protocol/errors.ts";
import type { JobView } from "../../../protocol/views.ts";
import { ancestorsOf } from "../../lineage/lineage.ts";
import { loadHeadsAbove } from "../../lineage/load.ts";
import type { JobJson } from "../../storage/archive/job-json.ts";
import type { ApiContext } from "../http/handler.ts";
import { IdLocks } from "../http/id-locks.ts";
import { currentHead, findJob, isNotFound, readJob } from "./lookup.ts";
import { jobView, viewOfRow } from "./view.ts";

/** Returns the retry that the job has already. */
export async function onlyRetryOf(
  context: ApiContext,
  { id, retriedBy }: JobJson,
): Promise<JobView | undefined> {
  if (retriedBy === undefined) return undefined;
  return readJob(context, await findRetry(context, id, retriedBy), jobView, viewOfRow);
}

/** Serializes the retries and deletions of one job with each other, and with the enqueues that use its caller's id. */
export function holdingIdOf<T>(
  context: ApiContext,
  job: Named,
  work: () => Promise<T>,
): Promise<T> {
  return context.idLocks.holding([lockOf(job)], work);
}

/**
 * The locks that a retry needs. They cover each job whose deletion would also delete this job: its parent or original,
 * recursively.
 */
export async function locksOfLine(context: ApiContext, number: number): Promise<string[]> {
  const lineage = await loadHeadsAbove(context.master.archive, await currentHead(context, number));
  // The core orders an undo against the deletion of its job, and the undos of one job are retried together.
  for (const { job, isAboveUndo } of ancestorsOf(lineage))
    if (isAboveUndo) lineage.rows.delete(job.id);
  return [...lineage.rows.values()].map(lockOf);
}

type Named = Pick<JobView, "id" | "task" | "callerId">;

export function lockOf({ id, task, callerId = id }: Named): string {
  return IdLocks.nameOf({ task, id: callerId });
}

function findRetry(context: ApiContext, id: string, retriedBy: string): Promise<number> {
  return findJob(context, retriedBy).catch((error: unknown) => {
    if (!isNotFound(error)) throw error;
    const message = `Job ${id} was retried by job ${retriedBy}, which is no longer retained.`;
    throw new SkeinError("conflict", message, { hint: "Enqueue or submit the work again." });
  });
}
