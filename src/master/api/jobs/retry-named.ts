// The retry of a named job is a new job that takes over the caller's id. A job has at most one retry, so a second
// request returns the first's (I3).

import type { Enqueued } from "../../../core/ids/entries.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { ApiContext } from "../http/handler.ts";
import { IdLocks } from "../http/id-locks.ts";
import { findJob, isNotFound, seeJob } from "./lookup.ts";
import { jobView, viewOfRow } from "./view.ts";

export interface NamedRetry {
  readonly fromStart?: boolean | undefined;
  readonly again?: boolean | undefined;
}

/** `submit` makes the new job. The old one must have ended. */
export async function retryNamed(
  context: ApiContext,
  number: number,
  { again = false }: NamedRetry,
  submit: (enqueued: Enqueued) => Promise<JobView>,
): Promise<JobView> {
  const see = (job: number) => seeJob(context, job, jobView, viewOfRow);
  return holdingLineOf(context, number, async () => {
    const term = context.master.loop.peek((state) => state.term);
    const { id, callerId, retriedBy, state } = await see(number);
    if (retriedBy !== undefined) return see(await findRetry(context, id, retriedBy));
    if (state === "succeeded" && !again) {
      const hint = `To run it once more from its start: \`skein job retry ${id} --again\`, or the option again.`;
      throw new SkeinError("conflict", `Job ${id} has succeeded.`, { hint });
    }
    return submit({ callerId: callerId ?? "", term, atWall: 0, retries: number });
  });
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

/** For a retry. It also holds each job whose deletion takes this one along: its parent or original, and theirs. */
export async function holdingLineOf<T>(
  context: ApiContext,
  number: number,
  work: () => Promise<T>,
): Promise<T> {
  const names: string[] = [];
  let job: JobView | undefined = await seeJob(context, number, jobView, viewOfRow);
  while (job) {
    names.push(lockOf(job));
    // A job with a caller's id has no parent, and shares that id with its originals.
    const above: string | null =
      job.callerId === undefined ? (job.childOf?.job ?? job.retryOf) : null;
    job = above === null ? undefined : await viewIfKept(context, above);
  }
  return context.idLocks.holding(names, work);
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
    const message = `Job ${id} was retried by job ${retriedBy}, which is no longer kept.`;
    throw new SkeinError("conflict", message, { hint: "Enqueue the work again." });
  });
}
