// The manifests of apps, and the options that a caller sets for a named job.

import type { GivenConcurrency, JobSpec, Needs, Retry, Some, Timeouts } from "../model.ts";

/** One version of an app, as a worker has loaded it. */
export interface Manifest {
  readonly app: string;
  readonly version: string;
  /** Sorted by name. */
  readonly tasks: readonly ManifestTask[];
}

/** An exported task and its policy, with all defaults filled in. */
export interface ManifestTask extends Pick<JobSpec, PolicyField> {
  readonly name: string;
  /** The fields that the definition explicitly sets to their defaults. A child does not inherit these from its parent. */
  readonly statedDefaults?: readonly ("queue" | "priority")[] | undefined;
  /** The task has an input schema, so a caller may convert its input (Y6). */
  readonly hasSchema?: true | undefined;
  /** The name of the topic that it subscribes to. */
  readonly subscribe?: string | undefined;
  /** Set if the task's definition of that topic allows other apps to use it. */
  readonly sharesTopic?: true | undefined;
}

/** What a caller has set for a named job. The rest comes from the task's definition, field by field. */
export type GivenOptions = Some<
  Omit<
    JobSpec,
    "task" | "code" | "by" | "serves" | "needs" | "timeouts" | "retry" | "concurrency"
  > & {
    concurrency: GivenConcurrency | null;
    needs: Some<Needs>;
    timeouts: Some<Timeouts>;
    retry: Some<Retry>;
  }
>;

type PolicyField =
  | "queue"
  | "priority"
  | "needs"
  | "timeouts"
  | "retry"
  | "onFailure"
  | "concurrency"
  | "keysFrom"
  | "uses"
  | "fenced"
  | "scratch"
  | "gang"
  | "perSlot"
  | "batch"
  | "undo"
  | "undoRetry";

/** The version that holds an app's declared tasks. No worker can announce this name, because it has a space. */
export const declaredVersion = "(not deployed)";
