// Decides which parts of an error may be stored, whether it was thrown, returned or logged. Every viewer of the
// cluster can read them, and the errors of HTTP clients carry the credentials of their requests (Y3).

import { binaryTypes, hasToJson, isError, isMarked, typeOf } from "./values.ts";

type Entries = readonly (readonly [name: string, value: unknown])[];
/** The copies so far, by their originals. A cycle thus stays a cycle, which the caller reports. */
type Copies = Map<object, unknown>;

const secretName = /passw|secret|token|authorization|cookie|credential|(?:api|private).?key/i;
/** HTTP clients keep credentials in these. The last two are those of Node's own requests and responses. */
const requestParts = new Set(["request", "config", "headers", "_header", "rawHeaders"]);

/** These rules also match harmless data, so a reader must be able to see what was removed. */
export const redacted = "[redacted]";

/** Whether a field of an error, or of an object inside one, may be stored. */
export function mayKeep(name: string, value: unknown): boolean {
  if (value === null || typeof value === "number" || typeof value === "boolean") return true;
  return !requestParts.has(name) && !secretName.test(name);
}

/**
 * Returns the error's fields, or the result of its `toJSON`, without secrets. The errors among them are left as they
 * are, so pass each to this function too.
 */
export function redactError(error: Error & { readonly errors?: unknown }, key = ""): unknown {
  const json = hasToJson(error) ? error.toJSON(key) : error;
  if (json !== error) return redact(json, new Map());
  const { name, message, stack, cause, errors } = error;
  const own = Object.fromEntries(Object.entries(error));
  return redact({ name, message, stack, cause, errors, ...own, toJSON: undefined }, new Map());
}

function redact(value: unknown, copies: Copies): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (copies.has(value)) return copies.get(value);
  const type = typeOf(value);
  if (isError(value) || isMarked(value) || binaryTypes.has(type)) return value;
  // It may hold a password, or a key in its query.
  if (type === "URL") return redacted;
  if (Array.isArray(value)) {
    const items: unknown[] = [];
    copies.set(value, items);
    for (const item of value) items.push(redact(item, copies));
    return items;
  }
  // The names of the types stand for the casts.
  if (type === "Set")
    return new Set(Array.from(value as Set<unknown>, (one) => redact(one, copies)));
  if (type === "Map") return redactMap(value as Map<unknown, unknown>, copies);
  const data = hasToJson(value) ? value.toJSON("") : value;
  if (typeof data !== "object" || data === null) return data;
  if (Array.isArray(data)) return redact(data, copies);
  const entries = Object.entries(data);
  // The encoder reports an object without public data.
  if (entries.length === 0) return data;
  return redactFields(value, entries, copies);
}

function redactMap(map: ReadonlyMap<unknown, unknown>, copies: Copies): unknown {
  const copy = new Map<unknown, unknown>();
  copies.set(map, copy);
  for (const [key, part] of map)
    copy.set(key, typeof key !== "string" || mayKeep(key, part) ? redact(part, copies) : redacted);
  return copy;
}

function redactFields(owner: object, entries: Entries, copies: Copies): object {
  const above = Reflect.getPrototypeOf(owner);
  const hasClass = above !== null && Reflect.getPrototypeOf(above) !== null;
  // Without a prototype, "__proto__" is an ordinary name.
  const copy: Record<string, unknown> = Object.create(null);
  copies.set(owner, copy);
  for (const [name, part] of entries) {
    if (part === undefined || typeof part === "function") continue;
    // An instance's objects are its internals, such as the socket of a response. So is what only its `toJSON`
    // reveals, such as the body of a request.
    const isObject = typeof part === "object" && part !== null && typeOf(part) !== "Date";
    const isInternal = hasClass && (isObject || !Object.hasOwn(owner, name));
    copy[name] = isInternal || !mayKeep(name, part) ? redacted : redact(part, copies);
  }
  return copy;
}
