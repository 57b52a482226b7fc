// DELETE /v1/jobs/:job/results: frees the stored inputs and results of a job that has ended.

import type { FreedView } from "../../../protocol/data/data-views.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { readJob } from "../jobs/lookup.ts";
import { findOwnJob } from "../jobs/owner.ts";

export async function handleFreeResults(
  context: ApiContext,
  call: Call<"freeResults">,
): Promise<FreedView> {
  const job = await findOwnJob(context, call);
  const idOf = ({ id }: { readonly id: string }) => id;
  const id = await readJob(context, job, idOf, idOf);
  const request = { kind: "freeResults", job, id, actor: call.bearer } as const;
  const freed = { job: id, payloads: 0, bytes: 0, shared: 0 };
  for (;;) {
    const slice = await propose(context.master, request);
    for (const field of ["payloads", "bytes", "shared"] as const) freed[field] += slice[field];
    if (!slice.more) return freed;
  }
}
