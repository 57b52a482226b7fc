// Decides whether a repeated call has the same input or event value as the first (I26).

import { JsonNumber, parseExact } from "./exact-json.ts";

/** Compares two JSON texts. The order of keys, white space and escapes do not matter, and every digit does. */
export function isSameJson(first: string, second: string): boolean {
  return first === second || isSameValue(parseExact(first), parseExact(second));
}

function isSameValue(a: unknown, b: unknown): boolean {
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return a === b;
  if (a instanceof JsonNumber || b instanceof JsonNumber)
    return a instanceof JsonNumber && b instanceof JsonNumber && a.text === b.text;
  const keys = Object.keys(a);
  if (Array.isArray(a) !== Array.isArray(b) || keys.length !== Object.keys(b).length) return false;
  return keys.every(
    (key) => Object.hasOwn(b, key) && isSameValue(Reflect.get(a, key), Reflect.get(b, key)),
  );
}
