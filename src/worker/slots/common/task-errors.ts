// Encodes the value of a failed attempt: a TaskError as JSON, truncated to the size limit.

import { inspect } from "node:util";
import { limits } from "../../../protocol/limits.ts";
import type { TaskError } from "../../../protocol/model.ts";

const hintCharsMax = 1_000;

/** Begins the line of each cause in a stack. */
export const causePrefix = "caused by: ";

export function errorJson(error: TaskError): string {
  const text = JSON.stringify(error);
  if (text.length * 3 <= limits.errorBytesMax) return text;
  if (Buffer.byteLength(text) <= limits.errorBytesMax) return text;
  return cutText(error);
}

export function errorBytes(error: TaskError): Uint8Array {
  return Buffer.from(errorJson(error));
}

/** Converts any thrown value, and appends its causes to the stack. */
export function toTaskError(thrown: unknown): TaskError {
  if (!isErrorLike(thrown)) {
    return { name: "Error", message: `a non-Error value was thrown: ${shortInspect(thrown)}` };
  }
  const stack = stackOf(thrown);
  return {
    name: textOr(thrown.name, "Error"),
    message: messageOf(thrown),
    ...(stack === "" ? {} : { stack }),
    ...(typeof thrown.hint === "string" ? { hint: thrown.hint.slice(0, hintCharsMax) } : {}),
  };
}

/** Whether an error must not be retried, because the job lists its name or it has `final: true`. */
export function isFinalError(thrown: unknown, finalErrors: readonly string[]): boolean {
  if (typeof thrown !== "object" || thrown === null) return false;
  const { name, final } = thrown as { name?: unknown; final?: unknown };
  return final === true || (typeof name === "string" && finalErrors.includes(name));
}

interface ErrorLike {
  readonly name?: unknown;
  readonly message?: unknown;
  readonly stack?: unknown;
  readonly cause?: unknown;
  readonly hint?: unknown;
  readonly errors?: unknown;
}

function isErrorLike(thrown: unknown): thrown is ErrorLike {
  // Not instanceof: an error may come from another realm (node:vm).
  return typeof thrown === "object" && thrown !== null && "message" in thrown;
}

const innerErrorsMax = 5;

/** An `AggregateError` often has no message, as when every address of a host has refused a connection. */
function messageOf({ name, message, errors }: ErrorLike): string {
  const own = textOr(message, "");
  if (name !== "AggregateError" || !Array.isArray(errors) || errors.length === 0) return own;
  const inner = errors
    .slice(0, innerErrorsMax)
    .map((error: unknown) =>
      isErrorLike(error) ? textOr(error.message, "") : shortInspect(error),
    );
  if (errors.length > innerErrorsMax) inner.push(`and ${errors.length - innerErrorsMax} more`);
  return own === "" ? inner.join("; ") : `${own}: ${inner.join("; ")}`;
}

function stackOf(thrown: ErrorLike): string {
  let text = textOr(thrown.stack, "");
  let cause = thrown.cause;
  for (let depth = 0; depth < 5 && cause !== undefined && cause !== null; depth++) {
    const known: ErrorLike | undefined = isErrorLike(cause) ? cause : undefined;
    const why = known ? textOr(known.stack, textOr(known.message, "")) : shortInspect(cause);
    text += `\n${causePrefix}${why}`;
    cause = known?.cause;
  }
  return asWritten(text);
}

/** Makes a stack's paths relative to the user's project and removes the slot's own frames. */
function asWritten(stack: string): string {
  const lines = stack.split("\n").filter((line) => !ownFrame.test(line));
  return lines.map((line) => line.replace(bundleFolder, "")).join("\n");
}

const bundleFolder = /(?:file:\/\/)?\/[^\s()]*\/bundles\//;
const ownFrame =
  /^\s+at .*[\\/]worker[\\/](?:slots[\\/](?:child[\\/])?slot-[a-z]+\.m?[jt]s|replicas[\\/]replica-main\.mjs)/;

function textOr(value: unknown, otherwise: string): string {
  return typeof value === "string" ? value : otherwise;
}

function shortInspect(value: unknown): string {
  return inspect(value, { depth: 2, breakLength: Infinity }).slice(0, 1_000);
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
