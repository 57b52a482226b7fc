// POST /v1/jobs/:job/cancel: cancels a job's unfinished tasks.

import type { JobView } from "../../../protocol/views.ts";
import { ask } from "../../loop/ask.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { findJob, retiredView, seeJob } from "./lookup.ts";
import { jobView, viewOfRow } from "./view.ts";

export async function handleCancelJob(
  context: ApiContext,
  call: Call<"cancelJob">,
): Promise<JobView> {
  const { master } = context;
  const job = await findJob(context, call.params.job);
  const retired = await retiredView(context, job);
  if (retired) return retired;
  await ask(master, { kind: "cancelJob", job, reason: "cancelled", said: call.body.reason });
  return seeJob(context, job, jobView, viewOfRow);
}
