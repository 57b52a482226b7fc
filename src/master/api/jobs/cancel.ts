// POST /v1/jobs/:job/cancel: cancels a job's unfinished tasks.

import type { JobView } from "../../../protocol/views.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { retiredView, seeJob } from "./lookup.ts";
import { findOwnJob } from "./owner.ts";
import { jobView, viewOfRow } from "./view.ts";

export async function handleCancelJob(
  context: ApiContext,
  call: Call<"cancelJob">,
): Promise<JobView> {
  const { master } = context;
  const job = await findOwnJob(context, call);
  const retired = await retiredView(context, job);
  if (retired) return retired;
  const { bearer: actor, body } = call;
  await propose(master, { kind: "cancelJob", job, reason: "cancelled", said: body.reason, actor });
  return seeJob(context, job, jobView, viewOfRow);
}
