// Decides which fields of an error may be stored, whether it was thrown, returned, logged or recorded for a replay.
// Every viewer of the cluster can read them, so an error keeps what went wrong, and loses credentials and the data
// that the failed call sent (Y3). Every field that is stored passes through `redactField`, and `redact` applies it to
// nested data.
//
// These rules recognize names and shapes, so they are best effort. Do not add a case for another library: a worker
// masks known secrets by value (Y7), and a released `catch` may read whatever a new case would remove.

import { binaryTypes } from "../protocol/data/values.ts";
import { hasToJson, ignoreFailure, isError, isMarked, typeOf } from "./inspect.ts";
import { tooDeep, valueDepthMax } from "./bad-value.ts";

type Entries = readonly (readonly [name: string, value: unknown])[];

const secretName =
  /passw|pass.?phrase|secret|token|authorization|cookie|credential|connection.?string|(?:api|private|access|signing|encryption).?key/i;
/** These count only as the last word of a name, so `smtpPass` matches, and `bypass` and `author` do not. */
const secretWord = /(?:^|[^a-z])(?:pass|pwd|auth|jwt|dsn)$/i;
const urlWithPassword = /^[a-z][a-z\d+.:-]{0,40}:\/\/[^\s/?#:]*:[^\s/?#]+@/i;
/** HTTP clients keep credentials in these. The last two are those of Node's own requests and responses. */
const requestParts = new Set(["request", "config", "headers", "_header", "rawHeaders"]);

/** These rules also match harmless data, so a reader must be able to see what was removed. */
export const redacted = "[redacted]";

export interface RedactedField<Value> {
  readonly name: string;
  /** `redacted` if the field is not kept. An object is returned unchanged, so the caller must redact its fields too. */
  readonly value: Value | string;
  readonly isKept: boolean;
}

/** Returns what may be stored of a field. Its owner is an error, or an object inside one. */
export function redactField<Value>(
  owner: object,
  name: string,
  given: Value,
  mask?: TextMask,
): RedactedField<Value> {
  const field = { name: masked(name, mask), value: redacted, isKept: mayKeep(owner, name, given) };
  if (!field.isKept) return field;
  if (typeof given !== "string") return { ...field, value: given };
  return { ...field, value: masked(withoutParams(owner, name, given), mask) };
}

function masked(text: string, mask: TextMask | undefined): string {
  return mask?.hide(text) ?? text;
}

function mayKeep(owner: object, name: string, value: unknown): boolean {
  if (value === null || value === undefined) return true;
  if (typeof value === "number" || typeof value === "boolean") return true;
  if (isSecretName(name) || wasSent(owner, name, value)) return false;
  if (typeof value === "string") return isErrorText(name) || !urlWithPassword.test(value);
  // The object-valued fields of a class instance are its internals, such as the socket of a response.
  return typeof value !== "object" || typeOf(value) === "Date" || !isInstance(owner);
}

export function isSecretName(name: string): boolean {
  return secretName.test(name) || secretWord.test(name.replace(/(?<=[a-z])(?=[A-Z])/g, "_"));
}

/**
 * Whether the field holds data that the failed call sent. A common field name matches only together with another field
 * that confirms this meaning. In other errors a `catch` may depend on the field, as with the `params` of a validator's
 * error.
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
    // These are the options of `fetch`, as ky keeps them. Next to a status, a body is the response's.
    case "body":
      return isFetchOptions(owner);
    // A validator names the field whose value it has rejected.
    case "value":
    case "input":
    case "originalValue":
      return rejectedPath(owner, name).some((key) => typeof key === "string" && isSecretName(key));
    default:
      return requestParts.has(name);
  }
}

function isFetchOptions(owner: object): boolean {
  if (ownText(owner, "method") === undefined || ownText(owner, "message") !== undefined)
    return false;
  return !["status", "statusCode"].some((name) => Object.hasOwn(owner, name));
}

/** A path is a text, or a list of keys or of Valibot's items. Such an item repeats the value next to its `key`. */
function rejectedPath(owner: object, name: string): readonly unknown[] {
  const path = ownValue(owner, "path");
  if (Array.isArray(path))
    return path.map((item: unknown) => ownValue(Object(item), "key") ?? item);
  const isItem = name === "value" && Object.hasOwn(owner, "input");
  return [path, isItem ? ownValue(owner, "key") : undefined];
}

function hasStatement(owner: object): boolean {
  return (ownText(owner, "sql") ?? ownText(owner, "query")) !== undefined;
}

function ownText(owner: object, name: string): string | undefined {
  const value = ownValue(owner, name);
  return typeof value === "string" ? value : undefined;
}

/** Calls no getter, not even an inherited one. */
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
 * because a `catch` may depend on the rest.
 */
function withoutParams(owner: object, name: string, value: string): string {
  if (!isErrorText(name) || !value.includes("params: ")) return value;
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

export interface RedactOptions {
  /** Hides known secrets in every string. */
  readonly mask?: TextMask | undefined;
  /** Replaces each error in the data. Without it they are left as they are, so pass each to `redactError`. */
  readonly convertError?: (error: Error) => unknown;
}

export interface TextMask {
  hide(text: string): string;
}

/** Copies the data in an error, or data that stands for one, without secrets. */
export function redact(data: unknown, options: RedactOptions = {}): unknown {
  return new Redactor(options).redact(data);
}

/** Redacts the error's fields, or the result of its `toJSON`. What an error hides from JSON stays hidden. */
export function redactError(error: Error, key = "", mask?: TextMask): unknown {
  const json = hasToJson(error) ? error.toJSON(key) : error;
  return redact(json === error ? fieldsOf(error) : json, { mask });
}

function fieldsOf(error: Error & { readonly errors?: unknown }): object {
  const { name, message, stack, cause, errors } = error;
  const own = Object.fromEntries(Object.entries(error));
  return { name, message, stack, cause, errors, ...own, toJSON: undefined };
}

/** Creates each copy empty and fills it in later, which avoids recursion. */
class Redactor {
  /** The copies so far, by their originals. A cycle thus stays a cycle, which the caller reports. */
  readonly #copies = new Map<object, unknown>();
  readonly #unfilled: { readonly depth: number; readonly fill: () => void }[] = [];
  readonly #o: RedactOptions;
  #depth = 0;

  constructor(options: RedactOptions) {
    this.#o = options;
  }

  redact(value: unknown): unknown {
    const copy = this.#copy(value);
    for (let next = this.#unfilled.pop(); next; next = this.#unfilled.pop()) {
      if (next.depth > valueDepthMax) throw tooDeep();
      this.#depth = next.depth;
      next.fill();
    }
    return copy;
  }

  #field(owner: object, name: string, part: unknown): [name: string, copy: unknown] {
    const field = redactField(owner, name, part, this.#o.mask);
    return [field.name, typeof field.value === "string" ? field.value : this.#copy(field.value)];
  }

  #copy(value: unknown): unknown {
    if (typeof value === "string") return masked(value, this.#o.mask);
    if (typeof value !== "object" || value === null) return value;
    if (this.#copies.has(value)) return this.#copies.get(value);
    const type = typeOf(value);
    if (isError(value)) return this.#o.convertError?.(value) ?? value;
    if (isMarked(value) || binaryTypes.has(type)) return value;
    // It may hold a password, or a key in its query.
    if (type === "URL") return redacted;
    if (Array.isArray(value)) return this.#items(value, value);
    // The casts are safe, because the name of the type is checked first.
    if (type === "Set") return this.#members(value as Set<unknown>);
    if (type === "Map") return this.#pairs(value as Map<unknown, unknown>);
    const data = hasToJson(value) ? value.toJSON("") : value;
    if (typeof data !== "object" || data === null) return this.#copy(data);
    if (data instanceof Promise) ignoreFailure(data);
    if (Array.isArray(data)) return this.#items(value, data);
    const entries = Object.entries(data);
    // The encoder reports an object without public data.
    return entries.length === 0 ? data : this.#fields(value, entries);
  }

  #fillLater(original: object, copy: object, fill: () => void): object {
    this.#copies.set(original, copy);
    this.#unfilled.push({ depth: this.#depth + 1, fill });
    return copy;
  }

  #items(owner: object, items: readonly unknown[]): object {
    const copy: unknown[] = [];
    return this.#fillLater(owner, copy, () => {
      for (const item of items) copy.push(this.#copy(item));
    });
  }

  #members(set: ReadonlySet<unknown>): object {
    const copy = new Set<unknown>();
    return this.#fillLater(set, copy, () => {
      for (const member of set) copy.add(this.#copy(member));
    });
  }

  #pairs(map: ReadonlyMap<unknown, unknown>): object {
    const copy = new Map<unknown, unknown>();
    return this.#fillLater(map, copy, () => {
      for (const [key, part] of map) {
        if (typeof key === "string") copy.set(...this.#field(map, key, part));
        else copy.set(key, this.#copy(part));
      }
    });
  }

  #fields(owner: object, entries: Entries): object {
    // Without a prototype, "__proto__" is an ordinary name.
    const copy: Record<string, unknown> = Object.create(null);
    return this.#fillLater(owner, copy, () => {
      for (const [name, part] of entries) {
        if (part === undefined || typeof part === "function") continue;
        // What only an instance's `toJSON` reveals is internal too, such as the body of a request.
        const isHidden = isInstance(owner) && !Object.hasOwn(owner, name);
        const [key, value] = this.#field(owner, name, isHidden ? redacted : part);
        copy[key] = value;
      }
      Object.setPrototypeOf(copy, Object.prototype);
    });
  }
}
