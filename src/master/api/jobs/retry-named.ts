// The retry of a named job is a new job that takes over the caller's id. Such a job has at most one retry, so a second
// request returns the first's (I3). The same holds for an invoked child, and for a job with unfinished invokes (Q14).

import { SkeinError } from "../../../protocol/errors.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { ApiContext } from "../http/handler.ts";
import { IdLocks } from "../http/id-locks.ts";
import { findJob, isNotFound, seeJob } from "./lookup.ts";
import { jobView, viewOfRow } from "./view.ts";

/** Returns the retry that the job has already, if it may have only one. */
export async function onlyRetryOf(
  context: ApiContext,
  { id, retriedBy }: JobView,
): Promise<JobView | undefined> {
  if (retriedBy === undefined) return undefined;
  return seeJob(context, await findRetry(context, id, retriedBy), jobView, viewOfRow);
}

/** Keeps the retries and deletions of one job apart, and apart from the enqueues with its caller's id. */
export async function holdingIdOf<T>(
  context: ApiContext,
  number: number,
  work: () => Promise<T>,
): Promise<T> {
  const job = await seeJob(context, number, jobView, viewOfRow);
  return context.idLocks.holding([lockOf(job)], work);
}

/** The locks of a retry. They include each job whose deletion takes this one along: its parent or original, and theirs. */
export async function locksOfLine(context: ApiContext, number: number): Promise<string[]> {
  const names: string[] = [];
  let job: JobView | undefined = await seeJob(context, number, jobView, viewOfRow);
  while (job) {
    names.push(lockOf(job));
    // A job with a caller's id has no parent, and shares that id with its originals.
    const above: string | null =
      job.callerId === undefined ? (job.childOf?.job ?? job.retryOf) : null;
    job = above === null ? undefined : await viewIfKept(context, above);
  }
  return names;
}

function lockOf({ id, task, callerId = id }: JobView): string {
  return IdLocks.nameOf({ task, id: callerId });
}

async function viewIfKept(context: ApiContext, id: string): Promise<JobView | undefined> {
  try {
    return await seeJob(context, await findJob(context, id), jobView, viewOfRow);
  } catch (error) {
    if (isNotFound(error)) return undefined;
    throw error;
  }
}

function findRetry(context: ApiContext, id: string, retriedBy: string): Promise<number> {
  return findJob(context, retriedBy).catch((error: unknown) => {
    if (!isNotFound(error)) throw error;
    const message = `Job ${id} was retried by job ${retriedBy}, which is no longer retained.`;
    throw new SkeinError("conflict", message, { hint: "Enqueue the work again." });
  });
}
