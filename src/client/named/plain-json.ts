// Validates a caller's arguments before anything is sent. Callers in every language send the same plain JSON, so
// a value that JSON would silently change is rejected.

import { SkeinError } from "../../protocol/errors.ts";
import { activeTraceparent } from "./active-trace.ts";
import type { JobToEnqueue } from "./types.ts";

/** An input that is already encoded, because JSON.stringify cannot write all digits of its numbers. */
export class JsonText {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** The job as the master reads it, in the caller's trace. @throws SkeinError `invalid`, `bad_input` */
export function checkedJob(
  job: JobToEnqueue,
  which = "",
): { task: string; id: string | undefined; [field: string]: unknown } {
  const { task, input, id, at, after, ...settings } = job;
  checkSegment(task, `A task's name${which}`);
  if (id !== undefined) checkSegment(id, `A job's id${which}`);
  checkPlain(input, `The input of ${task}${which}`);
  checkPlain(settings, `An option of ${task}${which}`);
  const traceparent = settings.traceparent ?? activeTraceparent();
  return { task, id, input, at: timeText(at), after: afterOf(after), ...settings, traceparent };
}

/** The route says `job` where the SDK says `id`. It rejects anything else that an untyped program passes. */
function afterOf(after: JobToEnqueue["after"]): unknown {
  if (!after?.map) return after;
  return after.map((one) =>
    typeof one === "object" && one?.id ? { job: one.id, on: one.on } : one,
  );
}

/** A value that contains itself reaches this depth quickly. */
const depthMax = 200;

/** `what` names the value in the error. @throws SkeinError `bad_input` */
export function checkPlain(value: unknown, what: string): void {
  const flaw = value === undefined ? undefined : flawOf(value, 0);
  if (!flaw) return;
  const place = flaw.place === "" ? "it" : flaw.place.slice(0, 100);
  throw new SkeinError("bad_input", `${what} is not plain JSON: ${place} ${flaw.why}.`, {
    hint: "Use only objects, arrays, strings, finite numbers, booleans and null. Send a Date or a bigint as a string, and a Map or a Set as an array.",
  });
}

interface JsonProblem {
  readonly place: string;
  readonly why: string;
}

function flawOf(value: unknown, depth: number): JsonProblem | undefined {
  const why =
    depth > depthMax ? "has a circular reference, or is nested too deeply" : whyNotPlain(value);
  if (why !== undefined) return { place: "", why };
  if (typeof value !== "object" || value === null) return undefined;
  const isList = Array.isArray(value);
  for (const [key, part] of isList ? value.entries() : Object.entries(value)) {
    // A field that is left out reads as undefined too.
    const flaw = part === undefined && !isList ? undefined : flawOf(part, depth + 1);
    if (flaw) return { place: (isList ? `[${key}]` : `.${key}`) + flaw.place, why: flaw.why };
  }
  return undefined;
}

function whyNotPlain(value: unknown): string | undefined {
  if (value === null || typeof value === "string" || typeof value === "boolean") return undefined;
  if (typeof value === "number") return Number.isFinite(value) ? undefined : `is ${value}`;
  if (typeof value !== "object")
    return value === undefined ? "is undefined" : `is a ${typeof value}`;
  if (Array.isArray(value)) return undefined;
  if ("$skein" in value) return 'has the key "$skein", which is reserved';
  // An object of another realm, as in Jest or an edge runtime, has another Object.prototype.
  const parent: unknown = Object.getPrototypeOf(value);
  const hasClass = parent !== null && Object.getPrototypeOf(parent) !== null;
  const isRecord =
    Object.prototype.toString.call(value) === "[object Object]" &&
    typeof Reflect.get(value, "toJSON") !== "function" &&
    (!hasClass || Object.keys(value).length > 0);
  return isRecord ? undefined : `is an instance of ${value.constructor?.name}`;
}

/** Returns a time as text, which the master then checks. @throws SkeinError `invalid` */
export function timeText(at: Date | string | undefined, option = "at"): string | undefined {
  if (typeof at !== "object" || at === null) return at;
  // JSON would write an invalid Date as null.
  if (Number.isFinite(at.getTime?.())) return at.toISOString();
  throw new SkeinError("invalid", `The option ${option} is not a valid Date.`, {
    hint: 'Pass a valid Date, or a string with a time zone: "2027-03-01T09:00:00Z".',
  });
}

/** Checks a name or an id that must fit into a URL. @throws SkeinError `invalid` */
export function checkSegment(text: string, what: string): string {
  // A URL drops "." and "..", however they are written, and cannot hold half of a character.
  if (typeof text === "string" && !/^\.{0,2}$|\p{Cs}/u.test(text)) return text;
  const shown = typeof text === "string" ? JSON.stringify(text) : `of type ${typeof text}`;
  throw new SkeinError("invalid", `${what} cannot be ${shown}.`, {
    hint: 'Pass a well-formed string of 1 to 255 characters, other than "." and "..".',
  });
}
