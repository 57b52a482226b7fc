// PUT /v1/attempt/waits/:job: an attempt says that it waits for a job. If that is its child, it sleeps until
// the child has ended (F5). A repeat changes nothing.

import { present } from "../../../core/invariants.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { findJob } from "../jobs/lookup.ts";
import { proposeWait } from "../jobs/wait-jobs.ts";

export async function handleWaits(
  context: ApiContext,
  { bearer, params }: Call<"waits">,
): Promise<RouteResponse<"waits">> {
  const taskToken = present(bearer.taskToken, "the task token required by the route");
  const child = await findJob(context, params.job);
  return { asleep: await proposeWait(context, taskToken, child) };
}
