// The rule for values that programs in any language must be able to read: the inputs of named jobs, events and
// emitted values. A value's `toJSON` is honored, and whatever JSON would destroy or expose is rejected (Y6).

import { invalid, SkeinError } from "../errors.ts";
import {
  hasToJson,
  isError,
  isHttpResponse,
  referenceMark,
  typeOf,
  warnOfGetters,
  warnOnce,
} from "./values.ts";

/** A value that contains itself reaches this depth quickly. */
const depthMax = 200;

interface Walk {
  /** Names the entire value in messages. */
  readonly what: string;
  /** The keys that lead to the current part. */
  readonly path: (string | number)[];
  readonly converts?: true;
}

/**
 * Returns the value with each `toJSON` applied once. The other parts are not copied, so serialize it immediately.
 *
 * @throws SkeinError `bad_input`
 */
export function toPlain(value: unknown, what: string): unknown {
  return value === undefined ? value : plainPart(value, { what, path: [], converts: true });
}

/** For options, in which an object such as a Date is a mistake. @throws SkeinError `bad_input` */
export function checkPlain(value: unknown, what: string): void {
  if (value !== undefined) plainPart(value, { what, path: [] });
}

function plainPart(given: unknown, walk: Walk): unknown {
  const { path } = walk;
  if (path.length > depthMax) refuse(walk, "has a circular reference, or is nested too deeply");
  const value = hasToJson(given) ? converted(given, walk) : given;
  // A field that is left out reads as undefined too.
  if (isScalar(value) || (value === undefined && typeof path.at(-1) === "string")) return value;
  if (typeof value !== "object") refuse(walk, `is ${described(value)}`);
  const isList = Array.isArray(value);
  if (!isList) checkRecord(value, walk);
  if (walk.converts) warnOfGetters(Object(given), value);
  // As in JSON, the result of a `toJSON` is not converted again.
  let copy: object | undefined;
  if (hasToJson(value)) copy = isList ? [...value] : { ...value, toJSON: undefined };
  const parts: Record<string, unknown> = Object(copy ?? value);
  // An iterator would make every enqueue slower.
  const keys = isList ? value : Object.keys(parts);
  for (let i = 0; i < keys.length; i++) {
    const key: string | number = isList ? i : keys[i];
    const part = parts[key];
    if (isScalar(part)) continue;
    path.push(key);
    const plain = plainPart(part, walk);
    path.pop();
    if (plain !== part) Reflect.set((copy ??= isList ? [...value] : { ...value }), key, plain);
  }
  return copy ?? value;
}

function isScalar(value: unknown): value is string | number | boolean | null {
  const type = typeof value;
  return value === null || type === "string" || type === "boolean" || Number.isFinite(value);
}

function converted(value: { toJSON(key: string): unknown }, walk: Walk): unknown {
  const kind = described(value);
  if (!(walk.converts || Array.isArray(value)) || hasMisleadingJson(Object(value)))
    refuse(walk, `is ${kind}`);
  let json: unknown;
  try {
    json = value.toJSON(String(walk.path.at(-1) ?? ""));
  } catch (cause) {
    refuse(
      walk,
      `has a toJSON() that threw ${isError(cause) ? String(cause) : described(cause)}`,
      cause,
    );
  }
  if (json instanceof Promise) {
    // The caller cannot handle its rejection, which would end the process.
    json.catch(() => {});
    refuse(walk, "has a toJSON() that is async");
  }
  // Day.js, Luxon and Moment follow Date in both respects.
  if (json === null && Number.isNaN(value.valueOf?.())) refuse(walk, "is an invalid date");
  if (typeOf(json) !== typeOf(value)) {
    const text = () =>
      `${walk.what} changes type: ${placeOf(walk)} is ${kind}, and arrives as the ${typeOf(json).toLowerCase()} that its toJSON() returns.`;
    warnOnce("SKEIN_TO_JSON", kind, text);
  }
  return json;
}

/**
 * The JSON of an HTTP client's error or response contains credentials, and that of a Buffer is no longer binary.
 * That of a promise, or of a reference to a job's output, is not the value that it stands for.
 */
function hasMisleadingJson(value: object): boolean {
  return (
    isError(value) ||
    isHttpResponse(value) ||
    "readUInt8" in value ||
    "then" in value ||
    referenceMark in value
  );
}

function checkRecord(value: object, walk: Walk): void {
  if ("$skein" in value) refuse(walk, 'has the key "$skein", which is reserved');
  // An object of another realm, as in Jest or an edge runtime, has another Object.prototype.
  const parent: unknown = Object.getPrototypeOf(value);
  const hasClass = parent !== null && Object.getPrototypeOf(parent) !== null;
  const isRecord =
    typeOf(value) === "Object" &&
    !(hasToJson(value) && hasMisleadingJson(value)) &&
    (!hasClass || Object.keys(value).length > 0);
  if (!isRecord) refuse(walk, `is ${described(value)}`);
}

function described(value: unknown): string {
  if (typeof value === "object") return `an instance of ${value?.constructor?.name}`;
  return value === undefined || typeof value === "number" ? String(value) : `a ${typeof value}`;
}

function placeOf({ path }: Walk): string {
  const steps = path.map((key) => (typeof key === "string" ? `.${key}` : `[${key}]`));
  return steps.join("").slice(0, 100) || "it";
}

/** The error is final, because a retry would repeat the task's work only to build the same value. */
function refuse(walk: Walk, why: string, cause?: unknown): never {
  const message = `${walk.what} is not plain JSON: ${placeOf(walk)} ${why}.`;
  const hint = "Send a bigint, bytes or an error as a string, and a Map or a Set as an array.";
  throw Object.assign(new SkeinError("bad_input", message, { hint, cause }), { final: true });
}

/** `Array.from` would turn a promise, a number or a single job into an empty list. @throws SkeinError `invalid` */
export function checkList<T>(list: Iterable<T>, what = "The jobs"): Iterable<T> {
  if (typeof list !== "string" && list?.[Symbol.iterator]) return list;
  throw invalid(`${what} must be an array.`, "Check for a missing await.");
}
