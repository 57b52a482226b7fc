// Decides which parts of an error may be stored, whether it was thrown, returned, logged or recorded for a replay.
// Every viewer of the cluster can read them, so an error keeps what went wrong, and loses credentials and the data
// that the failed call sent (Y3). Whatever copies an error asks `mayKeep` for each field, and passes the message and
// the stack through `redactText`.

import { binaryTypes, hasToJson, isError, isMarked, typeOf } from "./values.ts";

type Entries = readonly (readonly [name: string, value: unknown])[];
/** The copies so far, by their originals. A cycle thus stays a cycle, which the caller reports. */
type Copies = Map<object, unknown>;

const secretName =
  /passw|pass.?phrase|secret|token|authorization|cookie|credential|connection.?string|(?:api|private|access|signing|encryption).?key/i;
/** These count only as the last word of a name, so `smtpPass` matches, and `bypass` and `author` do not. */
const secretWord = /(?:^|[^a-z])(?:pass|pwd|auth|jwt|dsn)$/i;
const urlWithPassword = /^[a-z][a-z\d+.:-]{0,40}:\/\/[^\s/?#:]*:[^\s/?#]+@/i;
/** HTTP clients keep credentials in these. The last two are those of Node's own requests and responses. */
const requestParts = new Set(["request", "config", "headers", "_header", "rawHeaders"]);

/** These rules also match harmless data, so a reader must be able to see what was removed. */
export const redacted = "[redacted]";

/** Whether a field may be stored. Its owner is an error, or an object inside one. */
export function mayKeep(owner: object, name: string, value: unknown): boolean {
  if (value === null || value === undefined) return true;
  if (typeof value === "number" || typeof value === "boolean") return true;
  if (isSecretName(name) || wasSent(owner, name, value)) return false;
  if (typeof value === "string") return isErrorText(name) || !urlWithPassword.test(value);
  // An instance's objects are its internals, such as the socket of a response.
  return typeof value !== "object" || typeOf(value) === "Date" || !isInstance(owner);
}

function isSecretName(name: string): boolean {
  return secretName.test(name) || secretWord.test(name.replace(/(?<=[a-z])(?=[A-Z])/g, "_"));
}

/**
 * Whether the field holds data that the failed call sent. A common name counts only next to the field that gives it
 * this meaning, because a `catch` may depend on it elsewhere, as on the `params` of a validator's error.
 */
function wasSent(owner: object, name: string, value: unknown): boolean {
  switch (name) {
    // Sequelize and MySQL's drivers write the values into the statement.
    case "sql":
      return true;
    case "parameters":
    case "params":
    case "bindings":
    case "values":
      return hasStatement(owner);
    // This is how ioredis describes a command, including AUTH.
    case "args":
      return hasStatement(owner) || Object.keys(owner).join() === "name,args";
    // PostgreSQL lists every column of a row that violates a NOT NULL or CHECK constraint.
    case "detail":
      return typeof value === "string" && value.startsWith("Failing row contains");
    // A validator names the field whose value it has rejected.
    case "value":
      return isSecretName(ownText(owner, "path") ?? "");
    default:
      return requestParts.has(name);
  }
}

function hasStatement(owner: object): boolean {
  return (ownText(owner, "sql") ?? ownText(owner, "query")) !== undefined;
}

function ownText(owner: object, name: string): string | undefined {
  const value = ownValue(owner, name);
  return typeof value === "string" ? value : undefined;
}

/** Calls no getter, and does not reach the prototype, which reports lookups on a replayed error. */
function ownValue(owner: object, name: string): unknown {
  return Object.getOwnPropertyDescriptor(owner, name)?.value;
}

function isErrorText(name: string): boolean {
  return name === "message" || name === "stack";
}

/** Errors and maps have classes too, but they hold data. */
function isInstance(owner: object): boolean {
  if (typeOf(owner) === "Map" || isError(owner)) return false;
  const above = Reflect.getPrototypeOf(owner);
  return above !== null && Reflect.getPrototypeOf(above) !== null;
}

/**
 * Drizzle repeats a statement's parameters in the message, and thus in the stack. Only that exact text is replaced,
 * because a `catch` may depend on the rest. Any other field is returned as it is.
 */
export function redactText(owner: object, name: string, value: unknown): unknown {
  if (typeof value !== "string" || !isErrorText(name) || !value.includes("params: ")) return value;
  const params = ownValue(owner, "params");
  if (!Array.isArray(params) || params.length === 0 || !hasStatement(owner)) return value;
  return value.replaceAll(`params: ${params.join()}`, `params: ${redacted}`);
}

/**
 * Takes the result of an HTTP response's `toJSON`, which includes the request as the client's errors do. What the
 * server returned is the caller's data, and stays.
 */
export function redactResponse(json: unknown): unknown {
  if (typeOf(json) !== "Object") return json;
  const copy: Record<string, unknown> = { ...Object(json) };
  for (const name of ["req", "request"]) if (copy[name] !== undefined) copy[name] = redacted;
  return copy;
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
    copy.set(
      key,
      typeof key !== "string" || mayKeep(map, key, part) ? redact(part, copies) : redacted,
    );
  return copy;
}

function redactFields(owner: object, entries: Entries, copies: Copies): object {
  // Without a prototype, "__proto__" is an ordinary name.
  const copy: Record<string, unknown> = Object.create(null);
  copies.set(owner, copy);
  for (const [name, part] of entries) {
    if (part === undefined || typeof part === "function") continue;
    // What only an instance's `toJSON` reveals is internal too, such as the body of a request.
    const isHidden = isInstance(owner) && !Object.hasOwn(owner, name);
    const isKept = !isHidden && mayKeep(owner, name, part);
    copy[name] = isKept ? redact(redactText(owner, name, part), copies) : redacted;
  }
  return copy;
}
