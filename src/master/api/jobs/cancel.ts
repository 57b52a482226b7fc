// POST /v1/jobs/:job/cancel: cancels a job's unfinished tasks.

import type { JobView } from "../../../protocol/views.ts";
import { ask } from "../../deciding/loop/ask.ts";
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
  const { bearer: asker, body } = call;
  await ask(master, { kind: "cancelJob", job, reason: "cancelled", said: body.reason, asker });
  return seeJob(context, job, jobView, viewOfRow);
}
