// Classifies the parts of a parsed input, and hashes those that are not recorded.

import { hash, randomBytes } from "node:crypto";
import { types } from "node:util";
import { orElse } from "../../../lib/untrusted.ts";
import { toBase64 } from "../../../values/binary.ts";
import { binaryTypes } from "../../../protocol/data/values.ts";
import { hasToJson, typeOf } from "../../../values/inspect.ts";

export type ListKind = "array" | "map" | "set";

/** The walks are recursive, and must not overflow the stack (see `valueDepthMax`). Deeper parts are hashed. */
export const depthMax = 200;
/** An instance may lead to a connection, and from there to much of the process. */
const instanceDepthMax = 6;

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

export function saltedHash(value: unknown, salt = randomBytes(9).toString("base64url")): string {
  const content = orElse(() => JSON.stringify(contentOf(value, depthMax, new Set())), "unreadable");
  return `${salt}.${hash("sha256", salt + content, "base64url").slice(0, 22)}`;
}

export function hasHash(value: unknown, recorded: string): boolean {
  return saltedHash(value, recorded.split(".")[0]) === recorded;
}

/**
 * Returns the observable content of a value. A class's name may change in a build, and its getters may have side
 * effects, so neither is used. If a schema puts a random value into a private field that neither `toJSON` nor
 * `toString` shows, a replay therefore gets a different value undetected.
 */
function contentOf(value: unknown, depth: number, seen: Set<unknown>): unknown {
  const kind = kindOf(value);
  if (kind === "date") return [kind, Number(value)];
  if (kind === "bytes") return [kind, toBase64(Object(value))];
  if (kind === "function") return kind;
  if (typeof value !== "object" || value === null) return [kind, String(value)];
  if (depth === 0 || seen.has(value)) return kind;
  seen.add(value);
  const left = kind === "instance" ? Math.min(depth - 1, instanceDepthMax) : depth - 1;
  const inner = (part: unknown) => contentOf(part, left, seen);
  if (kind === "instance" && hasToJson(value)) return inner(value.toJSON(""));
  if (types.isMap(value) || types.isSet(value) || Array.isArray(value))
    return [kind, Array.from<unknown, unknown>(value, inner)];
  const text = kind === "instance" ? orElse(() => String(Object(value)), "") : "";
  const names = Object.keys(value).toSorted();
  return [text, names.map((name) => [name, inner(Reflect.get(value, name))])];
}
