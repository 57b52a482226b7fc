// Keeps a submitter to the jobs of its own name (D7). A named job belongs to its task's name, whoever sent it (U6).

import { may } from "../../../protocol/access/may.ts";
import { isAmong, requireAccess, type Bearer } from "../../access/bearer.ts";
import type { ApiContext } from "../http/handler.ts";
import { findJob, seeJob } from "./lookup.ts";
import { specOfRow } from "./view.ts";

/** Finds a job that the bearer wants to change. @throws SkeinError `forbidden` */
export async function findOwnJob(
  context: ApiContext,
  { bearer, params }: { readonly bearer: Bearer; readonly params: { readonly job: string } },
): Promise<number> {
  const job = await findJob(context, params.job);
  if (isAmong(bearer, may.operate)) return job;
  // The job is durable and its owner never changes, so a part need not wait for another batch.
  const live = context.master.loop.peek(({ jobs }) => jobs.get(job)?.spec);
  const { by, code } = live ?? (await seeJob(context, job, ({ spec }) => spec, specOfRow));
  if (code.kind === "app") return job;
  requireAccess(bearer, { may: may.submit, act: "use a job that was not enqueued by name" });
  requireOwner(bearer, by);
  return job;
}

export function requireOwner(bearer: Bearer, owner: string): void {
  if (owner === bearer.name) return;
  requireAccess(bearer, { may: may.operate, act: "change a job that somebody else submitted" });
}
