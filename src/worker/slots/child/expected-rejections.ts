// Decides which failures of a task's calls are not unhandled rejections if the task awaits them late, or never.

import { handledIf } from "../../../lib/handled.ts";
import { isInstance } from "../../../lib/untrusted.ts";
import { isAttemptOver, SkeinError } from "../../../protocol/errors.ts";
import { Unanswered } from "./slot-files.ts";

/** Settles as the call does. If it fails only because its attempt is over, that is never an unhandled rejection. */
export function handledIfOver<T>(call: Promise<T>): Promise<T> {
  return handledIf(call, isOver);
}

/** Also accepts a child's failure, which its job records. A refused submit leaves no record, and must be reported. */
export function handledIfChildFails<T>(call: Promise<T>): Promise<T> {
  return handledIf(
    call,
    (error) => isOver(error) || (isInstance(error, SkeinError) && error.code === "task_failed"),
  );
}

function isOver(error: unknown): boolean {
  return isAttemptOver(error) || isInstance(error, Unanswered);
}
