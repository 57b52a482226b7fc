// Passes a type to `defineTask` as an option. A type argument would turn off the inference of all the others.

import { skeinCheck } from "./unbundled-checks.ts";

declare const declaredType: unique symbol;

/**
 * What `typeOnly` returns. It is invariant, so a definition with explicit type arguments cannot drop the type
 * without an error.
 */
export interface TypeOnly<in out Type> {
  readonly typeOnly: true;
  /** Types only; never set. */
  readonly [declaredType]?: (value: Type) => Type;
}

/**
 * Declares the type of a task's `events` or `emits`. The compiler checks it, and nothing is validated at run time.
 *
 * @example
 * defineTask({ name: "order", events: typeOnly<{ paid: Payment }>(), emits: typeOnly<Progress>(), run });
 */
export function typeOnly<Type>(): TypeOnly<Type> {
  skeinCheck("typeOnly", arguments);
  return { typeOnly: true };
}
