// Handles the return value of a task's function or of a step, which may be any value at all (Y2).

import { types } from "node:util";
import { placeholder, whyUnusable } from "../../values/unusable.ts";
import { toTaskError } from "./task-errors.ts";

/** A thenable that resolves to itself would otherwise block the event loop forever. */
const thenablesMax = 100;
const reasonCharsMax = 500;

/**
 * Returns a native promise, or a value that is not a thenable. `await` rejects if it cannot read `then`, as with a
 * revoked proxy. But the function has returned, so that only makes its value unusable. Never throws.
 */
export function awaitable(value: unknown, depth = 0): unknown {
  if ((typeof value !== "object" && typeof value !== "function") || value === null) return value;
  let then: unknown;
  try {
    then = Reflect.get(value, "then");
    const isOrdinary = then === Promise.prototype.then && value.constructor === Promise;
    if (isOrdinary && types.isPromise(value)) return value;
  } catch (error) {
    return placeholder(whyNotStored(value, error));
  }
  if (typeof then !== "function")
    return types.isPromise(value) ? placeholder("it is a promise without a then method") : value;
  if (depth === thenablesMax) return placeholder("it is a thenable that never yields a value");
  return new Promise((resolve, reject) => {
    const next = (inner: unknown) => resolve(awaitable(inner, depth + 1));
    const returned: unknown = then.call(value, next, reject);
    if (types.isPromise(returned)) returned.catch(reject);
  });
}

/** The reason, in one short line, for which serializing a value has thrown this error. */
export function whyNotStored(value: unknown, error: unknown): string {
  const [why = ""] = (whyUnusable(value) ?? toTaskError(error).message).split("\n", 1);
  return why.slice(0, reasonCharsMax).replace(/\.$/, "");
}
