// Keeps a submitter to the jobs of its own name (D7).

import { may } from "../../../protocol/access/may.ts";
import { isAmong, requireAccess, type Bearer } from "../../access/bearer.ts";
import type { ApiContext } from "../http/handler.ts";
import { findJob, seeJob } from "./lookup.ts";

/** Finds a job that the bearer wants to change. @throws SkeinError `forbidden` */
export async function findOwnJob(
  context: ApiContext,
  { bearer, params }: { readonly bearer: Bearer; readonly params: { readonly job: string } },
): Promise<number> {
  const job = await findJob(context, params.job);
  if (isAmong(bearer, may.operate)) return job;
  // The job is durable and its owner never changes, so a part need not wait for another batch.
  const live = context.master.loop.peek(({ jobs }) => jobs.get(job)?.spec.by);
  requireOwner(
    bearer,
    live ??
      (await seeJob(
        context,
        job,
        ({ spec }) => spec.by,
        ({ by }) => by,
      )),
  );
  return job;
}

export function requireOwner(bearer: Bearer, owner: string): void {
  if (owner === bearer.name) return;
  requireAccess(bearer, { may: may.operate, act: "change a job that somebody else submitted" });
}
