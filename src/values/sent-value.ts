// Encodes an input or an event, which either arrives unchanged or is rejected (Y6). Every call that sends such a value
// uses this file.

import { SkeinError } from "../protocol/errors.ts";
import { encodeValue, type EncodeOptions } from "./encode.ts";
import { BadValue, ChangedValue, isTooLong } from "./bad-value.ts";
import { isError } from "./inspect.ts";

/** A task's schema checks what arrives, and a command reads plain JSON, so both may take an input in another form. */
export function inputRuleOf(task: { readonly input?: unknown; readonly kind?: string }) {
  return task.input || task.kind === "command" ? "converted" : "exact";
}

/** `what` is the subject of the error message. @throws SkeinError `bad_input`, `too_large` */
export function sentJson(value: unknown, what: string, options?: EncodeOptions): string {
  try {
    return encodeValue(value, { input: "exact", ...options });
  } catch (cause) {
    throw unsendable(what, cause);
  }
}

/**
 * Rejects stored files. The cluster does not search the values of these calls for files, so it could free a file that is
 * still needed.
 */
export const withoutFiles = {
  onFile() {
    throw new BadValue(
      "it is a stored file, which only a submit can pass. Keep it, and send its name",
    );
  },
} satisfies EncodeOptions;

/**
 * For a caller that does not know whether the task has a schema. `converted` describes the conversion, if any, that a
 * schema must accept.
 */
export function namedInput(value: unknown, what: string): { json: string; converted?: string } {
  try {
    return { json: encodeValue(value ?? null, exactly) };
  } catch (cause) {
    if (!(cause instanceof ChangedValue)) throw unsendable(what, cause);
    const json = sentJson(value, what, { ...withoutFiles, input: "converted" });
    return { json, converted: cause.message };
  }
}

const exactly = { ...withoutFiles, input: "exact" } as const;

const conversionHint =
  "Send its data as a plain object or a string. A task's input schema can restore the class.";

/** The error is final, because a retry would repeat the task's work only to build the same value. */
export function unsendable(what: string, cause: unknown): SkeinError {
  const [why] = (isError(cause) ? cause.message : "reading it has thrown").split("\n");
  const hint =
    cause instanceof ChangedValue
      ? conversionHint
      : "A value can contain JSON, dates, Maps, Sets, bigints, binary data and errors.";
  const code = isTooLong(cause) ? "too_large" : "bad_input";
  const error = new SkeinError(code, `${what} cannot be serialized: ${why}.`, { hint, cause });
  return Object.assign(error, { final: true });
}

/** A route for plain JSON refuses the key `$skein`, unless the caller says that it has written tags. */
export function taggedField(json: string): { tagged?: true } {
  return hasTagKey(json) ? { tagged: true } : {};
}

/** Unlike `mayHaveTags`, it does not match inside a string. The JSON must have no whitespace. */
export function hasTagKey(json: string): boolean {
  return /[{,]"\$skein":/.test(json);
}
