// What the `undo` of a task learns about the task that it undoes.

import type { Added } from "../protocol/added.ts";
import type { TaskError } from "../protocol/model.ts";

/** The third argument of a task's `undo`. */
export interface UndoneTask extends Added<BegunSteps> {
  readonly state: "failed" | "cancelled";
  /** The error that the task failed with, or the reason that it was cancelled. */
  readonly error: TaskError;
  /**
   * The recorded values of the task's steps, invokes and events, by name, even if the task never read them. The list of
   * an `invokeAll` has holes where tasks did not succeed, and that of an `invokeAllSettled` has their outcomes.
   * A step that is missing here may still have had its effect, so prefer `keyOf`.
   * The value of an interrupted step may be incomplete. The types are not checked.
   */
  readonly values: Readonly<Record<string, unknown>>;
  /** The job ids of the children that the task has invoked, by name. */
  readonly children: Readonly<Record<string, string>>;
  /** Returns what `ctx.stepKey(name)` returned in the task. The undo's own `ctx.stepKey` returns different keys. */
  readonly keyOf: (name: string) => string;
}

interface BegunSteps {
  /**
   * The names of the `once` steps that may have taken effect, even if they threw or their outcome is unknown. The
   * function of any other `once` step has not been called.
   */
  readonly begun: readonly string[];
}
