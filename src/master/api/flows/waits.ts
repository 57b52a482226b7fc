// PUT /v1/attempt/waits/:job: an attempt says that it waits for a job.

import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { findJob } from "../jobs/lookup.ts";

export async function handleWaits(
  context: ApiContext,
  { params }: Call<"waits">,
): Promise<RouteResponse<"waits">> {
  await findJob(context, params.job);
  return { asleep: false };
}
