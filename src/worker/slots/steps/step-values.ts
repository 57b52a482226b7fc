// Writes and reads the values and errors of steps, and checks the arguments of waits.

import { parseDuration, type Duration } from "../../../protocol/data/duration.ts";
import { SkeinError, type ErrorCode } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { TaskError } from "../../../protocol/model.ts";
import { errorFields } from "../shared/error-fields.ts";
import { errorJson, toTaskError } from "../shared/task-errors.ts";
import type { StepHost } from "./step-port.ts";
import { exactTime } from "../../../protocol/data/time.ts";

/** Another attempt would meet the same refusal. */
const finalCodes: readonly ErrorCode[] = [
  "invalid",
  "too_large",
  "too_deep",
  "cannot_wait",
  "bad_input",
  "task_failed",
];

/** Marks an error of Skein that no retry can mend. */
export function finalIfLasting(error: unknown): unknown {
  const lasts = error instanceof SkeinError && finalCodes.includes(error.code);
  return lasts ? Object.assign(error, { final: true }) : error;
}

export function invalid(message: string, hint: string, cause?: unknown): SkeinError {
  return new SkeinError("invalid", message, { hint, ...(cause !== undefined && { cause }) });
}

/** The line that stands for a value. It is copied at once. @throws SkeinError `invalid`, `too_large` */
export async function lineOf(host: StepHost, name: string, value: unknown): Promise<string> {
  if (value === undefined) return "";
  let json: string;
  try {
    json = host.encode(value);
  } catch (cause) {
    const why = toTaskError(cause).message;
    const message = `The value of the step ${JSON.stringify(name)} cannot be recorded: ${why}`;
    throw invalid(message, "A step can return whatever a task can.", cause);
  }
  return Buffer.byteLength(json) <= limits.inlineBytesMax ? json : host.port.store(json, name);
}

export async function jsonOf({ port }: StepHost, line: string): Promise<string> {
  return line.startsWith("@") ? port.load(line) : line;
}

interface RecordedError extends TaskError {
  readonly cause?: Pick<TaskError, "name" | "message">;
}

export function errorLine(thrown: unknown): string {
  const inner = thrown instanceof Error && thrown.cause instanceof Error ? thrown.cause : undefined;
  const cause = inner && { name: inner.name.slice(0, 200), message: inner.message.slice(0, 500) };
  const error: RecordedError = { ...toTaskError(thrown), ...errorFields(thrown) };
  return errorJson({ ...error, ...(cause && { cause }) });
}

/** A recorded error is final, because another attempt would only read it again. */
export function errorOfLine(json: string): Error {
  // `errorLine` wrote it.
  const { name, message, stack, hint, fields, cause } = JSON.parse(json) as RecordedError;
  const options = cause && { cause: Object.assign(new Error(cause.message), { name: cause.name }) };
  const own = { name, ...(stack && { stack }), ...(hint && { hint }), final: true };
  return Object.assign(new Error(message, options), fields, own);
}

/** @throws SkeinError `invalid` */
export function deadlineOf(name: string, when: unknown): { ms: number } | { at: number } {
  const what = `The wait ${JSON.stringify(name)}`;
  if (when === undefined) {
    throw invalid(
      `${what} has no time.`,
      'Write ctx.sleep(name, "1h") or ctx.waitFor(name, { timeout: "3d" }).',
    );
  }
  // A date that a step has returned is text.
  const inText = typeof when === "string" ? exactTime(when) : undefined;
  const at = when instanceof Date ? when.getTime() : inText;
  if (Number.isNaN(at))
    throw invalid(`${what} has an invalid date.`, "Check how the date is made.");
  // It refuses anything else.
  const ms = at === undefined ? parseDuration(when as Duration, what) : at - Date.now();
  if (ms > limits.stepWaitMaxMs) {
    throw invalid(
      `${what} is longer than 5 years.`,
      "Check its unit: a number means milliseconds.",
    );
  }
  return at === undefined ? { ms } : { at: Math.max(0, at) };
}
