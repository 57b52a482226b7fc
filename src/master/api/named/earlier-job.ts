// Rebuilds the outcome of an enqueue from its journaled key (K16), which has only the job's number.

import { jobStateOf } from "../../../core/explain/job-status.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { EnqueuedView } from "../../../protocol/routes/enqueue-routes.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { ApiContext } from "../http/handler.ts";
import { isNotFound, readJob } from "../jobs/lookup.ts";
import { viewOfRow } from "../jobs/view.ts";

/** `given` is the caller's id. It never rejects. */
export async function earlierOutcome(
  context: ApiContext,
  given: string | undefined,
  { job: number, skipped }: { readonly job: number; readonly skipped?: true },
): Promise<EnqueuedView | SkeinError> {
  try {
    const {
      id: jobId,
      state,
      callerId,
      task,
    } = await readJob<Pick<JobView, "id" | "state" | "callerId" | "task">>(
      context,
      number,
      (job) => ({
        id: job.id,
        state: jobStateOf(job),
        callerId: job.callerId,
        task: job.spec.task,
      }),
      viewOfRow,
    );
    const view = { id: given ?? jobId, jobId, created: false, state };
    return skipped ? { ...view, skipped, ...(callerId && { id: callerId, task }) } : view;
  } catch (cause) {
    if (!isNotFound(cause)) {
      const message = "The job of an earlier try cannot be read. Retry the request.";
      return new SkeinError("stalled", message, { retryAfter: 1, cause });
    }
    const message =
      "An earlier try of this request has succeeded, but its job was deleted or has expired.";
    const hint = "To create another job, enqueue it with a new Idempotency-Key.";
    return new SkeinError("not_found", message, { hint });
  }
}
