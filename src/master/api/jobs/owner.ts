// Restricts a submitter to the jobs of its own name (D7). A named job belongs to its task's name, regardless of who
// enqueued it (U6). A task token has that right only if an app's code holds it, so that a compromised replica cannot
// delete an app's jobs.

import { recordOf } from "../../../core/flows/claims.ts";
import { isOfApp } from "../../../core/flows/families.ts";
import { may } from "../../../protocol/access/may.ts";
import { isAmong, requireAccess, type Bearer } from "../../access/bearer.ts";
import type { JobHead } from "../../storage/archive/job-head.ts";
import type { ApiContext } from "../http/handler.ts";
import { findJob, readJob } from "./lookup.ts";
import { specOfRow } from "./view.ts";

/** Like an enqueue, an event is not destructive. A web server must be able to send it even after an operator's retry. */
export type Use = "change" | "send an event";

/** Finds a job that the bearer wants to change. @throws SkeinError `forbidden` */
export async function findOwnJob(
  context: ApiContext,
  { bearer, params }: { readonly bearer: Bearer; readonly params: { readonly job: string } },
  use: Use = "change",
): Promise<number> {
  const job = await findJob(context, params.job);
  if (isAmong(bearer, may.operate)) return job;
  // The job is durable and its owner never changes, so a part need not wait for another batch.
  const live = context.master.loop.peek(({ jobs }) => jobs.get(job)?.spec);
  const { by, code } = live ?? (await readJob(context, job, ({ spec }) => spec, specOfRow));
  requireOwnJob(context, bearer, { number: job, by, code: code.kind }, use);
  return job;
}

/** @throws SkeinError `forbidden` */
export function requireOwnJob(
  context: ApiContext,
  bearer: Bearer,
  { number, by, code }: Pick<JobHead, "number" | "by" | "code">,
  use: Use = "change",
): void {
  if (isAmong(bearer, may.operate)) return;
  if (code === "app" && mayUseAllNamed(context, bearer, use)) return;
  if (by !== bearer.name && hasClaimed(context, bearer, number)) return;
  requireAccess(bearer, { may: may.submit, act: "use a job that was not enqueued by name" });
  requireOwner(bearer, by);
}

/** For a named job that was found by its caller's id. @throws SkeinError `forbidden` */
export async function requireNamedOwner(
  context: ApiContext,
  bearer: Bearer,
  job: number,
  use: Use = "change",
): Promise<void> {
  if (mayUseAllNamed(context, bearer, use)) return;
  requireOwner(bearer, (await readJob(context, job, ({ spec }) => spec, specOfRow)).by);
}

/**
 * Whether the task has claimed this job as its child. A retry belongs to whoever requested it, but its inherited children
 * keep their original owner (F2).
 */
function hasClaimed({ master }: ApiContext, { taskToken }: Bearer, job: number): boolean {
  return Boolean(
    taskToken &&
    master.loop.peek(({ jobs }) => recordOf(jobs.get(taskToken.job), taskToken.task, job)),
  );
}

function mayUseAllNamed({ master }: ApiContext, { taskToken }: Bearer, use: Use): boolean {
  if (!taskToken || use === "send an event") return true;
  return master.loop.peek((state) => {
    const own = state.jobs.get(taskToken.job);
    return own !== undefined && isOfApp(state, own);
  });
}

export function requireOwner(bearer: Bearer, owner: string): void {
  if (owner === bearer.name) return;
  requireAccess(bearer, { may: may.operate, act: "change a job submitted by another user" });
}
