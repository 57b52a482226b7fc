// The options of a job that a submit and an enqueue have in common, as users write them.

import type { Overlap } from "../protocol/model.ts";
import type { Duration } from "../protocol/units/sizes.ts";

/** The options that both a submit and an enqueue accept, in addition to those of the task's definition. */
export interface PerJobOptions {
  /** The job's labels. Lists can be filtered by them, and tasks can read them from `ctx.labels`. */
  readonly labels?: Readonly<Record<string, string>> | undefined;
  /** The tasks wait at least this long. */
  readonly delay?: Duration | undefined;
  /**
   * With `unique`: the longest that new jobs can postpone a run by replacing each other, counted from the first of
   * them. It overrides a longer `delay`.
   */
  readonly delayMax?: Duration | undefined;
  /**
   * Jobs that must succeed first, by the ids that Skein assigned (an enqueue's `jobId`). With `on: "ended"`, that job
   * only has to finish, in any state. A submit adds the jobs whose outputs appear in its inputs.
   */
  readonly after?:
    | readonly (string | { readonly id: string; readonly on?: "ended" | undefined })[]
    | undefined;
  /** The jobs of this task with this name run one at a time. */
  readonly unique?: string | undefined;
  /**
   * Which jobs share the `unique` name. With "task" (the default), those of this task. With "app", the named jobs of
   * all tasks of its app that also set it. With "submitter", your jobs that also set it.
   */
  readonly uniqueScope?: "submitter" | "task" | "app" | undefined;
  /**
   * What happens while an earlier job with the same `unique` name is unfinished. With "follow" (the default), the
   * new job waits, and replaces one that has not started. "replace" cancels the earlier job. "skip" creates
   * no job, and returns the earlier one: a submit with `isNew: false`, and an enqueue with `skipped: true`.
   */
  readonly overlap?: Overlap | undefined;
  /**
   * The tenant that the job runs for, such as a customer id. Tenants in the same queue and priority are served
   * round-robin, so one with many jobs cannot starve the others. It overrides the task's own `tenant`. A job
   * without either inherits the tenant of the task that creates it, unless you pass `null`.
   */
  readonly tenant?: string | null | undefined;
}
