// Placeholders for a value that cannot be stored although the work that produced it has finished. The work counts
// as a success, and only code that reads the value gets an error (Y1).
//
// Such a result is recorded as `unusable "the reason"`. That is deliberately not JSON. Outcomes reach clients as
// the slot wrote them, and a client that predates this format would mistake any JSON for the real result.

import { SkeinError } from "../protocol/errors.ts";

const prefix = "unusable ";
const firstByte = prefix.charCodeAt(0);
const reasons = new WeakMap<object, string>();

// Every runtime has this, but this layer is compiled without its type.
declare const TextDecoder: new () => { decode(bytes: Uint8Array): string };

export function unusableText(why: string): string {
  return prefix + JSON.stringify(why);
}

/** Returns the reason if the inline value of a success is unusable. No JSON begins with the same byte. */
export function unusableIn(bytes: Uint8Array, from = 0, to = bytes.length): string | undefined {
  if (from === to || bytes[from] !== firstByte) return undefined;
  const text = new TextDecoder().decode(bytes.subarray(from, to));
  try {
    return String(JSON.parse(text.slice(prefix.length)));
  } catch {
    // A task can write anything to its slot's pipe.
    return "it is not valid JSON";
  }
}

/**
 * The error for a reader. It has a code that every release knows, because clients retry an unknown one. It is
 * final, because another attempt of the reader would find the same result.
 */
export function unusableResult(why: string, job = "The job"): SkeinError {
  const message = `${job} succeeded, but its result could not be stored: ${why}`;
  const hint =
    "Do not repeat the work. Change the task to return only the parts that you need, such as a status or a parsed body.";
  return Object.assign(new SkeinError("invalid", message, { hint, unusable: why }), {
    final: true,
  });
}

export function unusableResultWarning(why: string): string {
  return `The task has finished, but its result cannot be stored, so reading it throws: ${why}`;
}

/** Returns an object that can be awaited and passed on, and that throws on any other use. */
export function placeholder(why: string, errorOf = (): unknown => unusableResult(why)): object {
  const refuse = (): never => {
    throw errorOf();
  };
  // `await` looks for `then`.
  const get = (_: object, key: string | symbol) => (key === "then" ? undefined : refuse());
  const traps = { get, has: refuse, ownKeys: refuse, getPrototypeOf: refuse };
  // `console.log` bypasses the traps, and shows the target.
  const value = new Proxy({ unusable: why }, { ...traps, getOwnPropertyDescriptor: refuse });
  reasons.set(value, why);
  return value;
}

/** Returns the reason if the value is a placeholder. */
export function whyUnusable(value: unknown): string | undefined {
  return typeof value === "object" && value !== null ? reasons.get(value) : undefined;
}

/** For `catch`: a parent that only awaits its child has not read the result, so the error is deferred. */
export function deferUnusable(error: unknown): object {
  if (!(error instanceof SkeinError) || error.details.unusable === undefined) throw error;
  return placeholder(error.details.unusable, () => error);
}

/** Makes the field that would hold an unusable result throw when it is read. */
export function withUnusable<T extends object>(holder: T, field: keyof T, why: string): T {
  const get = (): never => {
    throw unusableResult(why);
  };
  return Object.defineProperty(holder, field, { get, enumerable: true });
}
