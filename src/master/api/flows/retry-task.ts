// POST /v1/jobs/:job/tasks/:task/retry: gives a task that asks another attempt.

import { SkeinError } from "../../../protocol/errors.ts";
import type { TaskView } from "../../../protocol/views.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { findOwnJob } from "../jobs/owner.ts";

export async function handleRetryTask(
  context: ApiContext,
  call: Call<"retryTask">,
): Promise<TaskView> {
  await findOwnJob(context, call);
  const { job, task } = call.params;
  throw new SkeinError("conflict", `Task ${job}/${task} does not ask what to do.`);
}
