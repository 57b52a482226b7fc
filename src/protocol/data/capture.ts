// Copies the arguments of a call that reads them only after an `await`, so that the caller may change or reuse
// them as soon as the call has returned its promise (Y4).
//
// A copy is serialized, or rejected, exactly as its original would have been at the call. Serializing at the call
// would be simpler, but the inputs of a map often share a large part, which would then be held once per input.

import { copyBinary } from "./binary.ts";
import { objectInOrder } from "./exact-json.ts";
import { redactError } from "./redact.ts";
import { binaryTypes, hasToJson, ignoreFailure, isError } from "./values.ts";
import { isMarked, isNodeStream, typeOf } from "./values.ts";

type Fields = Record<string, unknown>;

const taskMark = Symbol.for("skein.task");
/** The constructors of these types copy their argument. */
const selfCopying = new Set(["URL", "URLSearchParams", "Headers"]);
/** Copying a flat object of this size again is cheaper than remembering its copy. */
const smallFieldsMax = 8;

/** Never throws. Whatever is not data, such as a task, a signal or a stream, stays the same object. */
export function capture<T>(value: T): T {
  // A copy has the type of its original.
  return isObject(value) ? (new Copier().copy(value, "") as T) : value;
}

/** For the inputs of a map. Any other source than an array or a set may be endless, so it is read on demand. */
export function captureInputs<T>(inputs: T): T {
  try {
    const isList = Array.isArray(inputs) || inputs instanceof Set || inputs instanceof Map;
    return isList || ArrayBuffer.isView(inputs) ? capture(inputs) : inputs;
  } catch {
    // The call meets the same error when it reads the inputs.
    return inputs;
  }
}

class Copier {
  /** By their originals, so that shared parts stay shared and cycles stay cycles. */
  #copies: Map<object, object> | undefined;

  copy(value: unknown, key: string | number): unknown {
    if (!isObject(value)) return value;
    try {
      return this.#copies?.get(value) ?? this.#object(value, key);
    } catch {
      // The call meets the same error when it serializes the original, and reports it with its path.
      if (this.#copies?.has(value)) this.#copies.set(value, value);
      return value;
    }
  }

  #object(value: object, key: string | number): object {
    if (taskMark in value || isMarked(value)) return value;
    const isPlain = Reflect.getPrototypeOf(value) === Object.prototype;
    // The names of the types stand for the casts.
    const type = isPlain ? "Object" : typeOf(value);
    if (binaryTypes.has(type)) return this.#note(value, copyBinary(type, value as ArrayBuffer));
    if (type === "Date") return copyDate(value as Date);
    if (selfCopying.has(type)) return Reflect.construct(value.constructor, [value]);
    if (!isPlain && isError(value)) return this.#error(value, key);
    if (isSource(value)) {
      ignoreFailure(value);
      return value;
    }
    if (hasToJson(value)) return this.#converted(value, key);
    if (Array.isArray(value)) return this.#items(value);
    if (type === "Map") return this.#pairs(value as Map<unknown, unknown>);
    if (type === "Set") return this.#members(value as Set<unknown>);
    if (isPlain) return this.#fields(value);
    if (type !== "Object" || Object.keys(value).length === 0) return value;
    return Object.setPrototypeOf(this.#fields(value), Reflect.getPrototypeOf(value));
  }

  #note<Copy extends object>(value: object, copy: Copy): Copy {
    (this.#copies ??= new Map()).set(value, copy);
    return copy;
  }

  #error(error: Error, key: string | number): Error {
    const copy = this.#note(error, new Error());
    delete copy.stack;
    const data = this.copy(redactError(error, String(key)), key);
    return Object.assign(copy, hasToJson(error) ? { toJSON: () => data } : data);
  }

  /** The copy inherits from the original, so that a refusal can still name its class. */
  #converted(value: { toJSON(key: string): unknown }, key: string | number): object {
    const json = value.toJSON(String(key));
    const copy: object = this.#note(value, Object.create(value));
    const data = json === value ? this.#fields({ ...value }) : this.copy(json, key);
    return Object.defineProperty(copy, "toJSON", { value: () => data });
  }

  #items(items: readonly unknown[]): unknown[] {
    const copy = this.#note(items, [...items]);
    for (let i = 0; i < copy.length; i++) if (isObject(copy[i])) copy[i] = this.copy(copy[i], i);
    return copy;
  }

  #pairs(map: ReadonlyMap<unknown, unknown>): object {
    const copy = this.#note(map, new Map());
    for (const [key, value] of map) copy.set(this.copy(key, ""), this.copy(value, ""));
    return copy;
  }

  #members(set: ReadonlySet<unknown>): object {
    const copy = this.#note(set, new Set());
    for (const member of set) copy.add(this.copy(member, ""));
    return copy;
  }

  #fields(value: object): object {
    const copy: Fields = { ...value };
    const names = Object.keys(copy);
    if (names.length > smallFieldsMax) this.#note(value, copy);
    for (const name of names) {
      if (!isObject(copy[name])) continue;
      this.#note(value, copy);
      copy[name] = this.copy(copy[name], name);
    }
    // The spread has moved integer keys to the front, which `objectInOrder` may have prevented in the original.
    const order = /^\d/.test(names[0] ?? "") ? Object.keys(value) : names;
    if (order.every((name, i) => name === names[i])) return copy;
    return this.#note(value, objectInOrder(order.map((name) => [name, copy[name]])));
  }
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

/** Whether the object delivers its data later. */
function isSource(value: object): boolean {
  if ("then" in value && typeof value.then === "function") return true;
  return Symbol.asyncIterator in value || isNodeStream(value);
}

/** A subclass may write itself with a time zone. */
function copyDate(date: Date): Date {
  const copy = new Date(date.getTime());
  if (date.constructor === Date) return copy;
  const json = date.toJSON();
  return Object.defineProperty(copy, "toJSON", { value: () => json });
}
