// POST /v1/jobs/:job/tasks/:task/retry: gives a held task another attempt in its own job (F9).

import { SkeinError } from "../../../protocol/errors.ts";
import type { TaskView } from "../../../protocol/views.ts";
import { retryHeldTasks } from "../../retries/held.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { requestKey } from "../jobs/idempotency-key.ts";
import { storedJob } from "../jobs/lookup.ts";
import { checkHeld } from "../../retries/checks.ts";
import { findOwnJob } from "../jobs/owner.ts";
import { readTask } from "./cancel.ts";

export async function handleRetryTask(
  context: ApiContext,
  { bearer, params, body, request }: Call<"retryTask">,
): Promise<TaskView> {
  const { task } = params;
  const job = await findOwnJob(context, { bearer, params });
  const { view, over } = await readTask(context, job, task);
  const content = Buffer.from(`retry ${view.name}`);
  const key = requestKey({ request, own: undefined, scope: "task retry", content });
  if (!over) await checkHeld(context.master, await storedJob(context, job), { ...body, task });
  if (await retryHeldTasks(context.master, { job, task, key, actor: bearer })) {
    return (await readTask(context, job, task)).view;
  }
  throw new SkeinError("conflict", `Task ${view.name} is not held for a retry.`, {
    hint: over
      ? "It has finished. `skein job retry` creates a new job from the tasks that did not succeed."
      : `A task is held only after its last attempt has failed, and only with \`onFailure: "hold"\`.`,
  });
}
