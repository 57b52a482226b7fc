// The names of the options that definitions, submits and enqueues have in common.

import { definitionOptionNames, namesOf, optionRows } from "../model/job-options.ts";
import type { TaskPolicy, UndoRetry } from "./policy.ts";
import { ifUnknown, isLiteral, names, type Names } from "../calls/signature.ts";

export const retryNames = names(
  "attempts",
  "backoff",
  "backoffMax",
  "finalErrors",
) satisfies Names<UndoRetry>;

export const taskPolicyNames = {
  ...names(...definitionOptionNames),
  needs: { ...names("cpu", "memory", "gpu", "custom"), labels: names("required", "preferred") },
  timeouts: names("queued", "run", "idle", "silence"),
  retry: { ...retryNames, memoryMax: true },
  concurrency: names("key", "limit", "rate", "hold"),
  cache: names("age"),
  environment: names(
    "conda",
    "python",
    "prepare",
    "prepareIn",
    "ignoreMtimes",
    "revision",
    "timeout",
  ),
} as const satisfies Names<TaskPolicy>;

const dependency = ifUnknown("ignore", names("id", "on"));

/** A handle, a view or the result of an enqueue may stand for its job. */
function dependencyShape(job: object) {
  const isJob = !isLiteral(job) || "state" in job || job["cancel"] !== undefined;
  // The master validates its own form, `{ job }`.
  return isJob || !("id" in job) ? "data" : dependency;
}

export const jobNames = {
  ...taskPolicyNames,
  ...names(...namesOf(optionRows.filter((row) => row.source === "submit"))),
  after: [dependencyShape],
} as const;
