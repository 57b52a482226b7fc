// Rejects the values that JSON would silently change, for messages that programs in any language must be able to read.

import { SkeinError } from "../errors.ts";

/** A value that contains itself reaches this depth quickly. */
const depthMax = 200;

/** `what` names the value in the error. @throws SkeinError `bad_input` */
export function checkPlain(value: unknown, what: string): void {
  const flaw = value === undefined ? undefined : flawOf(value, 0);
  if (!flaw) return;
  const place = flaw.place === "" ? "it" : flaw.place.slice(0, 100);
  throw new SkeinError("bad_input", `${what} is not plain JSON: ${place} ${flaw.why}.`, {
    hint: "Use only plain JSON. Send a Date or a bigint as a string, and a Map or a Set as an array.",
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
