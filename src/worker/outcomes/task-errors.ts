// Encodes the value of a failed attempt: a TaskError as JSON, truncated to the size limit. A task may throw
// any value, so nothing here throws, whatever it is given (Y2).

import { inspect } from "node:util";
import { fieldOf, orElse } from "../../lib/untrusted.ts";
import { redact, redactField } from "../../values/redact.ts";
import { limits } from "../../protocol/limits.ts";
import { causePrefix, type TaskError } from "../../protocol/model.ts";
import { processMask } from "../secrets/process-secrets.ts";

const hintCharsMax = 1_000;
const inspectOptions = { depth: 2, breakLength: Infinity };
/** Such a text is truncated later anyway, and a much longer one could not even be converted to JSON. */
const textCharsMax = 4 * limits.errorBytesMax;

export function errorJson(given: TaskError): string {
  // Skein's own messages may quote user code, such as a schema's issues.
  const error = { ...given, message: processMask().hide(given.message) };
  const text = JSON.stringify(error);
  if (text.length * 3 <= limits.errorBytesMax) return text;
  if (Buffer.byteLength(text) <= limits.errorBytesMax) return text;
  return cutText(error);
}

export function errorBytes(error: TaskError): Uint8Array {
  return Buffer.from(errorJson(error));
}

/** Converts any thrown value, masks its secrets, and appends its causes to the stack. */
export function toTaskError(thrown: unknown): TaskError {
  // Reread the environment, so that everything copied from the error is masked with the current secrets.
  processMask("error");
  if (!isErrorLike(thrown)) {
    return { name: "Error", message: `a non-Error value was thrown: ${shortInspect(thrown)}` };
  }
  const stack = stackOf(thrown);
  const hint = textOf(thrown, "hint");
  return {
    name: textOf(thrown, "name") ?? "Error",
    message: messageOf(thrown),
    ...(stack === "" ? {} : { stack }),
    ...(hint === undefined ? {} : { hint: hint.slice(0, hintCharsMax) }),
  };
}

/** Whether an error must not be retried, because it is marked as final, or the job lists its name or class. */
export function isFinalError(thrown: unknown, finalErrors: readonly string[]): boolean {
  if (typeof thrown !== "object" || thrown === null) return false;
  const name = textOf(thrown, "name");
  if (name === "SkeinError" && fieldOf(fieldOf(thrown, "details"), "final") === true) return true;
  if (fieldOf(thrown, "final") === true) return true;
  // A plain `Error` that was given another name is known only by that name.
  const isOfClass = (one: string) =>
    one !== "Error" && one === fieldOf(fieldOf(thrown, "constructor"), "name");
  return finalErrors.some((one) => one === name || isOfClass(one));
}

function isErrorLike(thrown: unknown): boolean {
  // Not instanceof: an error may come from another realm (node:vm).
  return typeof thrown === "object" && thrown !== null && orElse(() => "message" in thrown, false);
}

const innerErrorsMax = 5;

/** An `AggregateError` often has no message, as when every address of a host has refused a connection. */
function messageOf(thrown: unknown): string {
  const own = textOf(thrown, "message") ?? "";
  if (textOf(thrown, "name") !== "AggregateError") return own;
  const inner = orElse(() => innerMessages(fieldOf(thrown, "errors")), "");
  return [own, inner].filter((text) => text !== "").join(": ");
}

function innerMessages(errors: unknown): string {
  if (!Array.isArray(errors)) return "";
  const inner = errors
    .slice(0, innerErrorsMax)
    .map((error: unknown) =>
      isErrorLike(error) ? (textOf(error, "message") ?? "") : shortInspect(error),
    );
  if (errors.length > innerErrorsMax) inner.push(`and ${errors.length - innerErrorsMax} more`);
  return inner.join("; ");
}

function stackOf(thrown: unknown): string {
  let text = textOf(thrown, "stack") ?? "";
  let cause = fieldOf(thrown, "cause");
  for (let depth = 0; depth < 5 && cause !== undefined && cause !== null; depth++) {
    const isKnown = isErrorLike(cause);
    const why = isKnown
      ? (textOf(cause, "stack") ?? textOf(cause, "message"))
      : shortInspect(cause);
    text += `\n${causePrefix}${why ?? ""}`;
    cause = isKnown ? fieldOf(cause, "cause") : undefined;
  }
  return asWritten(text);
}

/** Makes a stack's paths relative to the user's project and removes the slot's own frames. */
function asWritten(stack: string): string {
  const lines = stack.split("\n").filter((line) => !ownFrame.test(line));
  return lines.map((line) => line.replace(bundleFolder, "")).join("\n");
}

const bundleFolder = /(?:file:\/\/)?\/[^\s()]*\/bundles\/|\b[A-Z]:\\[^:]*\\bundles\\/;
const ownFrame =
  /^\s+at .*[\\/]worker[\\/](?:slots[\\/](?:child[\\/])?slot-[a-z]+\.m?[jt]s|replicas[\\/]replica-main\.mjs)/;

function textOf(thrown: unknown, field: string): string | undefined {
  const text = fieldOf(thrown, field);
  if (typeof text !== "string") return undefined;
  const read = () => redactField(Object(thrown), field, text, processMask()).value;
  return orElse(read, undefined)?.slice(0, textCharsMax);
}

function shortInspect(value: unknown): string {
  const mask = processMask();
  // `inspect` would show all fields of the error in `throw { error }`.
  const convertError = (error: Error) => `${textOf(error, "name")}: ${textOf(error, "message")}`;
  const show = () => {
    const text = inspect(redact(value, { mask, convertError }), inspectOptions);
    // The copy has no class. What has no public fields, such as `Headers`, is not copied.
    const kind = text.startsWith("{") ? Object(value).constructor?.name : undefined;
    return mask.hide(kind && kind !== "Object" ? `${kind} ${text}` : text).slice(0, 1_000);
  };
  return orElse(show, "[unreadable]");
}

/** Shortens the stack first, then the tail, then the message. */
function cutText(error: TaskError): string {
  let cut: TaskError = { ...error, name: error.name.slice(0, 200), cut: true };
  for (const field of ["stack", "tail", "message"] as const) {
    const value = cut[field];
    if (value === undefined) continue;
    const excess = Buffer.byteLength(JSON.stringify(cut)) - limits.errorBytesMax;
    if (excess <= 0) break;
    cut = { ...cut, [field]: shortened(value, excess, field === "tail") };
  }
  return JSON.stringify(cut);
}

/** Removes at least `excess` bytes of JSON from the start or the end of the text. */
function shortened(text: string, excess: number, fromStart: boolean): string {
  let keep = text.length;
  const wanted = Math.max(0, jsonBytes(text) - excess);
  while (keep > 0 && jsonBytes(part(text, keep, fromStart)) > wanted) keep = Math.floor(keep * 0.9);
  return part(text, keep, fromStart);
}

function part(text: string, keep: number, fromStart: boolean): string {
  return fromStart ? text.slice(text.length - keep) : text.slice(0, keep);
}

function jsonBytes(text: string): number {
  return Buffer.byteLength(JSON.stringify(text)) - 2;
}
