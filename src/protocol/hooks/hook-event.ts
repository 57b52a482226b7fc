// What a hook's task gets as its input. The SDK exports these types.

import type { Labels, TaskError } from "../model.ts";

/**
 * The input of a task that a hook runs.
 *
 * @example
 * // skein hook set ticket --on job.failed --for order --task ticket
 * export const ticket = defineTask({
 *   name: "ticket",
 *   run: async ({ job }: JobHookEvent<{ id: number }>) => job.input && openTicket(job.input.id),
 * });
 */
export type HookEvent<Input = unknown> = JobHookEvent<Input> | TroubleHookEvent;

/**
 * A job has finished. If it has several tasks, `input`, `reason` and `error` come from the first that finished in that state.
 */
export interface JobHookEvent<Input = unknown> {
  readonly type: "job.failed" | "job.succeeded" | "job.cancelled";
  /** The name of the hook. */
  readonly hook: string;
  /** When the job ended, in ISO 8601. */
  readonly timestamp: string;
  readonly job: {
    /** The id that Skein has made. */
    readonly id: string;
    readonly task: string;
    /** The `id` of its enqueue. For an undo, it is that of the job being undone. */
    readonly callerId?: string | undefined;
    readonly queue?: string | undefined;
    readonly labels?: Labels | undefined;
    /** Such as "error", "crashed" or "run_timeout". Absent after a success. */
    readonly reason?: string | undefined;
    readonly error?: TaskError | undefined;
    readonly input?: Input;
    /**
     * Why there is no `input`. The job or its input is `gone`, as after a deletion, or the input is `too_large`.
     * It is `unreadable` if it is not JSON, or refers to the results of other jobs.
     */
    readonly omitted?: "gone" | "too_large" | "unreadable" | undefined;
  };
}

/** A problem that `skein status` reports has persisted, or has been resolved. */
export interface TroubleHookEvent {
  readonly type: "trouble.began" | "trouble.ended";
  /** The name of the hook. */
  readonly hook: string;
  /** When the alert began or ended, in ISO 8601. */
  readonly timestamp: string;
  readonly trouble: {
    /** Such as "TaskFailing". The runbooks have a section for each. */
    readonly name: string;
    /** The worker, task or other thing that it is about. It is empty for the whole cluster. */
    readonly about: string;
    readonly level: "warn" | "bad";
    readonly text: string;
    /** A command that helps. */
    readonly hint: string | null;
    readonly since: string;
  };
}
