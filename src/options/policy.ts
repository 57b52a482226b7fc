// The settings of a task as users write them, in a definition, a submit or the JSON of an enqueue.

import type { Cores, Duration, Size } from "../protocol/units/sizes.ts";
import type { LimitUse } from "./limit-types.ts";

/** The resources that one attempt uses, and the workers that may run it. */
export interface TaskNeeds {
  /** Cores, which may be a fraction such as 0.5 or "500m". Defaults to 1. */
  readonly cpu?: Cores | undefined;
  /** "512MiB", "2GiB", or a number of MiB. A function always gets at least 150 MiB, which includes Node itself. */
  readonly memory?: Size | number | undefined;
  /** The number of GPUs. */
  readonly gpu?: number | undefined;
  /** Custom resources that workers offer, such as { license: 1 }. */
  readonly custom?: Readonly<Record<string, number>> | undefined;
  /** The labels that a worker must have, and those that make a worker preferred. */
  readonly labels?:
    | {
        /** The worker must have these. */
        readonly required?: Readonly<Record<string, string>> | undefined;
        /** Workers with these labels are preferred. */
        readonly preferred?: Readonly<Record<string, string>> | undefined;
      }
    | undefined;
}

/** The time limits of a task. By default it has none. */
export interface TaskTimeouts {
  /** The maximum time that a ready task may wait to start. */
  readonly queued?: Duration | undefined;
  /** The maximum run time of one attempt. A `once` step that is within its own `timeout` may finish first. */
  readonly run?: Duration | undefined;
  /** The maximum time that an attempt may run without output or progress. */
  readonly idle?: Duration | undefined;
}

/** The fields of a retry policy. */
export interface RetryPolicy {
  /** The total number of attempts. Defaults to 1, which means no retry. Losing a worker never counts. */
  readonly attempts?: number | undefined;
  /**
   * The delay before the second attempt, which doubles with each failure up to `backoffMax`. Defaults to "1s". A list
   * such as ["10s", "1m", "1h"] gives the exact delay after each failure, and its last delay repeats.
   */
  readonly backoff?: Duration | readonly Duration[] | undefined;
  /** The maximum delay. Defaults to "1m", or to the longest delay in `backoff` if that is longer. */
  readonly backoffMax?: Duration | undefined;
  /** Errors that are never retried, by their `name` or the name of their own class. */
  readonly finalErrors?: readonly string[] | undefined;
  /** A task that exceeds `needs.memory` is retried with twice as much, up to this limit. A number means MiB. */
  readonly memoryMax?: Size | number | undefined;
}

/** The retry policy for a failed task. Its fields are those of `RetryPolicy`. */
export type TaskRetry = RetryPolicy;

/** The retry policy of a task's undo. A field that is omitted has its default, not the value in the task's `retry`. */
export interface UndoRetry extends Omit<RetryPolicy, "attempts" | "memoryMax"> {
  /** The total number of attempts: at most 1000, or `Infinity` to retry until the undo succeeds. Defaults to 1. */
  readonly attempts?: number | undefined;
}

/** The retry policy of a step. A field that is omitted has the value in the task's `retry`, whose `finalErrors` always apply. */
export interface StepRetryOptions extends Omit<RetryPolicy, "attempts" | "memoryMax"> {
  /** The total number of tries, which may be fewer or more than the task's attempts. */
  readonly attempts?: number | undefined;
}

/** The options of `ctx.step`. */
export type StepOptions = {
  /** Aborts the step's signal after this long, and fails that try with a `TimeoutError`. */
  readonly timeout?: Duration | undefined;
  /** The limits that each try waits for and takes, all at once. A long wait suspends the task. */
  readonly uses?: readonly LimitUse[] | undefined;
} & (
  | {
      /** The step's own retry policy. Its last error fails the task, unless you catch it. */
      readonly retry?: StepRetryOptions | undefined;
      readonly once?: false | undefined;
    }
  | {
      /**
       * Records the start before the function is called, so that it is never called twice. Whatever it throws is final,
       * except through `noEffect`. If it times out, or its outcome was not recorded, the step throws a `SkeinError` with the code `outcome_unknown`.
       */
      readonly once: boolean | undefined;
      readonly retry?: undefined;
    }
);

/** The options of a step that has both `once` and its own retry policy. */
export interface OnceStepOptions extends Pick<StepOptions, "timeout" | "uses"> {
  readonly once: boolean | undefined;
  /** It applies only to the tries that call `noEffect`. */
  readonly retry?: StepRetryOptions | undefined;
}

/** A limit that all jobs with the same key share. A job's option overrides its task's by field, but cannot raise a limit or rate. */
export interface TaskConcurrency {
  /** Text of up to 255 characters, such as a URL, a user's id or the name of an API. Optional if the task defines one. */
  readonly key?: string | undefined;
  /** The maximum number of concurrent attempts. Optional with `rate` or `hold`. */
  readonly limit?: number | undefined;
  /** The maximum number of attempts started per period, evenly spaced: "500/1m". Retries count. */
  readonly rate?: string | undefined;
  /**
   * Makes this an ordered key, whose jobs run one at a time, in the order of their enqueues. Each holds the key across its
   * retries and waits, until its children and its undo have ended too. `limit` must be 1 or omitted.
   */
  readonly hold?: boolean | undefined;
}

/** The programs and packages that each worker installs once. Relative paths are resolved from the current directory. */
export interface EnvironmentOptions {
  /** conda packages, such as ["ffmpeg", "python=3.12"], or one file that lists them. */
  readonly conda?: string | readonly string[] | undefined;
  /** A requirements file or a uv.lock, which uv installs. */
  readonly python?: string | undefined;
  /** A line of bash, as strict as that of `--bash`. Programs that it installs in `bin` are on the tasks' PATH. */
  readonly prepare?: string | undefined;
  /** The files and directories to copy into the working directory of `prepare`. */
  readonly prepareIn?: string | readonly string[] | undefined;
  /** Sends directories with equal modification times, so that a fresh checkout reuses the layers. */
  readonly ignoreMtimes?: boolean | undefined;
  /** Any string. Change it to force a rebuild. */
  readonly revision?: string | undefined;
  /** The time limit for each build. Defaults to "30m". */
  readonly timeout?: Duration | undefined;
}

/** The settings for running a task. A submit can override each of them. */
export interface TaskPolicy {
  /** The queue in which its tasks wait. Defaults to "default". */
  readonly queue?: string | undefined;
  /** From -1000 to 1000. Higher priorities run first within a queue. */
  readonly priority?: number | undefined;
  /** The cpu, memory and other resources of one attempt, and the labels of its worker. */
  readonly needs?: TaskNeeds | undefined;
  /** What a worker installs before it runs the task. A child inherits it. Named tasks cannot have it. */
  readonly environment?: EnvironmentOptions | undefined;
  /**
   * Reuses your earlier result for the same code and input, if it is at most `age` old. `age` defaults to "7d", and
   * 0 forces a recomputation. A child does not inherit this. Named tasks and gangs cannot have it.
   */
  readonly cache?: boolean | { readonly age?: Duration | undefined } | undefined;
  /** How long a task may wait, run, or be idle. */
  readonly timeouts?: TaskTimeouts | undefined;
  /** The retry policy for a failed task. By default it is not retried. */
  readonly retry?: TaskRetry | undefined;
  /** Limits the attempts of all jobs that use the same key. */
  readonly concurrency?: TaskConcurrency | undefined;
  /**
   * What happens when a task fails permanently. "continue" (the default) lets the others keep running, and "stop"
   * cancels them. With "hold", the task waits up to 7 days for a manual retry or cancellation.
   */
  readonly onFailure?: "continue" | "stop" | "hold" | undefined;
  /** All tasks of the job start together and restart together. A task's number is its rank. */
  readonly gang?: boolean | undefined;
  /** Only the latest attempt's outcome counts. */
  readonly fenced?: boolean | undefined;
  /** Stores one copy of large results instead of two. That is faster, but they are lost with their machine. */
  readonly scratch?: boolean | undefined;
  /**
   * Up to this many attempts run concurrently in one process and share the `setup` result. A worker can run several
   * such processes, and `needs` describes one. If it dies, its attempts run again, even without retries.
   * Defaults to 1. Commands and gangs cannot have it.
   */
  readonly perSlot?: number | undefined;
}

/** The `policy` of a task: the settings of its definition, spelled as in JSON. */
export interface DefinedPolicy extends Omit<TaskPolicy, "needs" | "timeouts" | "onFailure"> {
  /** The resources of one attempt, with `cpu` as a number. */
  readonly needs?: (Omit<TaskNeeds, "cpu"> & { readonly cpu?: number | undefined }) | undefined;
  /** The time limits, with `silence` for `idle`. */
  readonly timeouts?:
    | (Omit<TaskTimeouts, "idle"> & { readonly silence?: Duration | undefined })
    | undefined;
  /** What happens when a task fails permanently, with "ask" for "hold". */
  readonly onFailure?: "continue" | "stop" | "ask" | undefined;
}

/**
 * How a deploy has changed a workflow's steps, waits and invokes, for the jobs that are under way. A trailing `*` in a
 * name matches any suffix. Keep an entry until the jobs that began before it have ended.
 */
export interface TaskChanges {
  /** New calls. A job that is already past one makes it during its next replay. */
  readonly added?: readonly string[] | undefined;
  /** New calls that a job skips if it is already past them, each with the value that it gets instead. */
  readonly skipped?: Readonly<Record<string, unknown>> | undefined;
  /** Calls that a job may have recorded, and that the code no longer makes. */
  readonly removed?: readonly string[] | undefined;
  /** Each former name with its new one. A job that began earlier keeps the former name, with its value and its key. */
  readonly renamed?: Readonly<Record<string, string>> | undefined;
  /**
   * Calls of `invokeAll` whose inputs have a new form, but the same number and order. Their results are kept. It also lists
   * the fields, such as "input.token", that the task's schema may parse differently than when a job began.
   */
  readonly inputs?: readonly string[] | undefined;
}
