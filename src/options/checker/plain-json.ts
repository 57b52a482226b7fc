// Checks the options of a call that sends them as plain JSON. An object such as a Date or a Map is a mistake there.

import { invalid, SkeinError } from "../../protocol/errors.ts";
import { clientLimits } from "../../protocol/limits/clients.ts";
import { hasToJson, typeOf } from "../../values/inspect.ts";

interface Walk {
  /** Names the entire value in messages. */
  readonly what: string;
  /** The keys that lead to the current part. */
  readonly path: (string | number)[];
}

/** @throws SkeinError `bad_input` */
export function checkPlain(value: unknown, what: string): void {
  if (value !== undefined && !isScalar(value)) checkPart(value, { what, path: [] });
}

function checkPart(value: unknown, walk: Walk): void {
  const { path } = walk;
  // A value that contains itself reaches this depth quickly.
  if (path.length >= clientLimits.nestingMax)
    refuse(
      walk,
      `has a circular reference, or is nested deeper than ${clientLimits.nestingMax} levels`,
    );
  if (typeof value !== "object" || value === null) refuse(walk, `is ${described(value)}`);
  const isList = Array.isArray(value);
  if (!isList) checkRecord(value, walk);
  const parts: Record<string, unknown> = Object(value);
  // An iterator would make every enqueue slower.
  const keys = isList ? value : Object.keys(parts);
  for (let i = 0; i < keys.length; i++) {
    const key: string | number = isList ? i : keys[i];
    const part = parts[key];
    // A field that is left out reads as undefined too.
    if (isScalar(part) || (part === undefined && !isList)) continue;
    path.push(key);
    checkPart(part, walk);
    path.pop();
  }
}

function isScalar(value: unknown): boolean {
  const type = typeof value;
  return value === null || type === "string" || type === "boolean" || Number.isFinite(value);
}

function checkRecord(value: object, walk: Walk): void {
  if ("$skein" in value) refuse(walk, 'has the key "$skein", which is reserved');
  // An object of another realm, as in Jest or an edge runtime, has another Object.prototype.
  const parent: unknown = Object.getPrototypeOf(value);
  const hasClass = parent !== null && Object.getPrototypeOf(parent) !== null;
  const isRecord =
    typeOf(value) === "Object" && !hasToJson(value) && (!hasClass || Object.keys(value).length > 0);
  if (!isRecord) refuse(walk, `is ${described(value)}`);
}

function described(value: unknown): string {
  if (typeof value === "object") return `an instance of ${value?.constructor?.name}`;
  return value === undefined || typeof value === "number" ? String(value) : `a ${typeof value}`;
}

/** The error is final, because a retry would repeat the task's work only to build the same value. */
function refuse({ what, path }: Walk, why: string): never {
  const steps = path.map((key) => (typeof key === "string" ? `.${key}` : `[${key}]`));
  const message = `${what} is not plain JSON: ${steps.join("").slice(0, 100) || "it"} ${why}.`;
  const hint = "Pass only strings, numbers, booleans, arrays and plain objects.";
  throw Object.assign(new SkeinError("bad_input", message, { hint }), { final: true });
}

/** `Array.from` would turn a promise, a number or a single job into an empty list. @throws SkeinError `invalid` */
export function checkList<T>(list: Iterable<T>, what = "The jobs"): Iterable<T> {
  if (typeof list !== "string" && list?.[Symbol.iterator]) return list;
  throw invalid(`${what} must be an array.`, "Check for a missing await.");
}
