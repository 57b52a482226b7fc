// The error for a caller who waits for the result or the stream of a job that has not succeeded.

import { errorOf, SkeinError } from "../protocol/errors.ts";
import type { TaskError } from "../protocol/model.ts";

/** `name` identifies one task of a job that has several, as in JOB/3. */
export function jobFailed(
  job: string,
  state: "failed" | "cancelled",
  error: TaskError | undefined,
  name = job,
): SkeinError {
  // The message of a cancellation already says what happened.
  const how = state === "failed" ? `failed: ${error?.name}` : "ended";
  // A cancelled job may never have started, and then it has no log.
  const logs = state === "failed" ? ` and skein logs ${name}` : "";
  return new SkeinError(
    "task_failed",
    `Job ${name} ${error ? `${how}: ${error.message}` : state}`,
    {
      job,
      cause: error && errorOf(error),
      hint: error?.hint ?? `See skein why ${name}${logs}.`,
    },
  );
}
