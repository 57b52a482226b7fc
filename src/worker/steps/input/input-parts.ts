// Classifies the parts of a parsed input.

import { types } from "node:util";
import { binaryTypes } from "../../../protocol/data/values.ts";
import { typeOf } from "../../../values/inspect.ts";

export type ListKind = "array" | "map" | "set";

/** The walks are recursive, and must not overflow the stack (see `valueDepthMax`). Deeper parts are hashed. */
export const depthMax = 200;

/** Returns "object" for a plain one, a `ListKind`, "date", "bytes", "instance", "null", or the result of `typeof`. */
export function kindOf(value: unknown): string {
  if (typeof value !== "object") return typeof value;
  if (value === null) return "null";
  // Counting prototypes also works for values from another realm, and makes a subclass an instance.
  const prototypes = prototypesOf(value);
  if (prototypes <= 1) return "object";
  if (prototypes === 2 && Array.isArray(value)) return "array";
  if (prototypes === 2 && types.isDate(value)) return "date";
  if (prototypes === 2 && types.isMap(value)) return "map";
  if (prototypes === 2 && types.isSet(value)) return "set";
  return binaryTypes.has(typeOf(value)) ? "bytes" : "instance";
}

function prototypesOf(value: object): number {
  const above = Reflect.getPrototypeOf(value);
  return above ? 1 + prototypesOf(above) : 0;
}

export function isList(kind: unknown): kind is ListKind {
  return kind === "array" || kind === "map" || kind === "set";
}

/** The items of a Map are its pairs. Whatever is not a list has none. */
export function itemsOf(value: unknown): readonly unknown[] {
  if (!isList(kindOf(value))) return [];
  return Array.isArray(value) ? value : Array.from(Object(value));
}

export function listOf(kind: ListKind, items: unknown[]): object {
  if (kind === "array") return items;
  return kind === "set" ? new Set(items) : new Map(items.map((pair) => Object(pair)));
}

export function ownField(owner: unknown, name: string): unknown {
  const isOwn = typeof owner === "object" && owner !== null && Object.hasOwn(owner, name);
  return isOwn ? Reflect.get(owner, name) : undefined;
}

/** The values and all that their plain objects and lists contain. */
export function allPartsOf(values: readonly unknown[]): unknown[] {
  const all = new Set(values);
  // The loop also visits the parts that it adds.
  for (const one of all) {
    const parts = kindOf(one) === "object" ? Object.values(Object(one)) : itemsOf(one);
    for (const part of parts) all.add(part);
  }
  return [...all];
}
