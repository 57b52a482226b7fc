// Formats a task's error for display.

import type { AnyView } from "../../client/index.ts";
import type { TaskError } from "../../protocol/model.ts";
import { visibleView } from "./visible-view.ts";

/** Narrows an outcome's `error` field. Returns undefined if there is no error. */
export function taskError(value: unknown): TaskError | undefined {
  if (typeof value !== "object" || value === null || !("message" in value)) return undefined;
  // Skein's own slot or master wrote the value.
  return value as TaskError;
}

/** A held task has no outcome yet, so its last attempt tells what went wrong. */
export function failureOf(task: AnyView<"task">) {
  const { error, reason } = (task.asks && task.attempts?.at(-1)) ?? task;
  return { error: taskError(error), reason };
}

/** Reasons that add nothing to the error's message. */
const plainReasons: ReadonlySet<string> = new Set(["error", "final_error", "load_error"]);

/** "exit code 3", "ended by SIGKILL", "TypeError: x is not a function", "run_timeout: …". */
export function describeTaskError(raw: TaskError | undefined, reason: string | null): string {
  if (raw === undefined) return reason ?? "unknown reason";
  // Outcomes arrive in a stream, which is not sanitized as other responses are.
  const error = visibleView(raw);
  const own = reason === null || plainReasons.has(reason);
  const named = error.name !== "Error" && reason !== "load_error";
  if (own) return named ? `${error.name}: ${error.message}` : error.message;
  if (!isOwnExit(reason)) return `${reason}: ${error.message}`;
  if (error.signal !== undefined) return `killed by ${error.signal}`;
  return error.exitCode === undefined ? error.message : `exit code ${error.exitCode}`;
}

/** The error's own fields: `code="E_LIMIT" status=429`. */
export function fieldsText(error: TaskError | undefined): string | undefined {
  const fields = Object.entries(error?.fields ?? {});
  const text = fields.map(([name, value]) => `${name}=${JSON.stringify(value)}`).join(" ");
  return text === "" ? undefined : visibleView(text);
}

/** Whether the command ended on its own, as opposed to being timed out, cancelled or lost. */
export function isOwnExit(reason: string | null): boolean {
  return reason === "exit" || reason === "crashed";
}
