// The names of the options that definitions, submits and enqueues have in common.
//
// They are listed explicitly, because importing the table of job fields would add a tenth to a producer's bundle. The
// compiler checks that the two agree.

import type { OptionRow } from "../protocol/model/job-options.ts";
import type { TaskPolicy, UndoRetry } from "./policy.ts";
import {
  booleans,
  copied,
  isLiteral,
  names,
  orScalar,
  withRule,
  type Names,
} from "./checker/signature.ts";
import { refuseRemovedOptions } from "./checker/removed-names.ts";

export const retryNames = {
  ...names("attempts", "backoff", "backoffMax"),
  finalErrors: "list",
} as const satisfies Names<UndoRetry>;

export const taskPolicyNames = {
  ...names("queue", "priority", "needs", "timeouts", "retry", "concurrency", "onFailure"),
  ...names("fenced", "scratch", "gang", "perSlot", "environment", "cache"),
  ...booleans("fenced", "scratch", "gang"),
  needs: copied({
    ...names("cpu", "memory", "gpu"),
    custom: "record",
    labels: { required: "record", preferred: "record" },
  }),
  timeouts: copied(names("queued", "run", "idle")),
  retry: copied({ ...retryNames, memoryMax: true }),
  concurrency: { ...names("key", "limit", "rate"), ...booleans("hold") },
  cache: orScalar(names("age")),
  environment: {
    ...names("conda", "python", "prepare", "prepareIn", "revision", "timeout"),
    ...booleans("ignoreMtimes"),
  },
} as const satisfies Names<TaskPolicy>;

const dependency = names("id", "on");

/** A handle, a view or the result of an enqueue may stand for its job. */
function dependencyShape(job: object) {
  const isJob = !isLiteral(job) || "state" in job || job["cancel"] !== undefined;
  // The master validates its own form, `{ job }`.
  return isJob || !("id" in job) ? "data" : dependency;
}

export const jobNames = withRule(
  {
    ...taskPolicyNames,
    ...names("labels", "delay", "after", "unique", "uniqueScope", "overlap", "delayMax", "tenant"),
    labels: "record",
    after: [dependencyShape],
  } as const satisfies Record<OptionRow["name"], unknown>,
  refuseRemovedOptions,
);
