// Builds a job spec from a task definition and submit options. Defaults are left for the master to fill in.

import { checkNames } from "../options/checker/check-call.ts";
import { refuseRemovedOptions } from "../options/checker/removed-names.ts";
import type { JobSpecInput } from "../protocol/job-spec.ts";
import { SkeinError } from "../protocol/errors.ts";
import type { Dependency } from "../protocol/model.ts";
import {
  definitionOptionNames,
  durationOptions,
  namesOf,
  plainNames,
} from "../protocol/model/job-options.ts";
import type { PerJobOptions } from "../options/per-job-options.ts";
import { withOlderNames } from "../options/older-names.ts";
import {
  addedNames,
  checkMemoryMax,
  givenSpec,
  plainOptions,
  policySpec,
} from "../options/policy-spec.ts";
import type { TaskPolicy } from "../options/policy.ts";
import type { Task } from "./task.ts";
import type { GivenSpec } from "../options/policy-spec.ts";
import { checkFitsNamed } from "../options/fits-named.ts";
import { checkCache } from "../protocol/compute/cache.ts";
import { checkList } from "../options/checker/plain-json.ts";

/** The options of one submit. Policy options override the definition's, field by field. */
export interface SubmitOptions extends TaskPolicy, PerJobOptions {
  /**
   * An idempotency key. For 24 hours, the same key and inputs return the same job, and different inputs are
   * rejected. With a key, inputs from a slow source are sent in full parts rather than as they arrive.
   */
  readonly key?: string | undefined;
  /** Inside a task: the job is not its child, so it keeps running if the task fails. The task cannot wait for it. */
  readonly detached?: boolean | undefined;
  /** Aborting it cancels the job. */
  readonly signal?: AbortSignal | undefined;
}

type Code = JobSpecInput["code"];

/**
 * Builds everything except `after`. Without code, the task is identified by its name, and the master reads its
 * definition.
 * @throws SkeinError `invalid` with the name of an invalid field.
 */
export function toSpec(
  task: Task<never, unknown>,
  code: Code | undefined,
  submitted: SubmitOptions,
): JobSpecInput {
  if (!code) {
    const named: object = Object.assign(toNamedSpec(task.name, submitted), {
      code: { kind: "app" },
    });
    // Every submit route accepts this form. The public type omits it, because programs switch on the spec's `code`.
    return named as JobSpecInput;
  }
  if ("batch" in task.policy && task.policy.batch !== undefined) {
    const message = `Task ${task.name} runs in batches, so it cannot be submitted with its code.`;
    const hint =
      "Give it to a worker, with worker.handle or `skein worker --app`, and enqueue it or invoke it from that app.";
    throw new SkeinError("invalid", message, { hint });
  }
  const policy = withOlderNames(task.policy);
  refuseRemovedOptions(submitted);
  const options = withOlderNames(submitted);
  checkNames("", policy, definitionOptionNames, addedNames(Boolean(task.undo)));
  // A new option fails here until it is in `jobFields` or `submitNames`.
  checkNames("", options satisfies Record<UnlistedName, never>, submitNames);
  const spec = policySpec(policy, options);
  checkMemoryMax(spec);
  if (spec.cache) checkCache({ ...spec, code });
  return Object.assign(
    { task: task.name, code },
    spec,
    plainOptions(options),
    task.undo && { undo: true },
  );
}

/** Like `toSpec`, for a task by name. The master adds what the options leave out. */
export function toNamedSpec(
  task: string,
  submitted: SubmitOptions,
): GivenSpec & { readonly task: string } {
  refuseRemovedOptions(submitted);
  const options = withOlderNames(submitted);
  checkFitsNamed(options);
  checkNames("", options, submitNames);
  return Object.assign({ task }, givenSpec(options));
}

/** Merges `options.after` with the jobs that the inputs reference, without duplicates. */
export function allDependencies(
  options: SubmitOptions,
  dependencies: readonly Dependency[],
): Dependency[] {
  const all = new Map<string, Dependency>();
  for (const job of checkList(options.after ?? [], "The option after")) {
    const { id, on } = typeof job === "string" ? { id: job, on: undefined } : job;
    all.set(id, { job: id, mode: "all", ...(on !== undefined && { on }) });
  }
  for (const dependency of dependencies) all.set(dependency.job, dependency);
  return [...all.values()];
}

const submitNames = [
  ...definitionOptionNames,
  "key",
  "labels",
  ...namesOf(durationOptions),
  "after",
  "signal",
  ...plainNames,
  "detached",
  // Only `map` uses this option.
  "onJob",
] satisfies (keyof SubmitOptions | "onJob")[];

type UnlistedName = Exclude<keyof SubmitOptions, (typeof submitNames)[number]>;
