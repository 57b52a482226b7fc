// Copies the arguments of a call that reads them only after an `await`, so that the caller may change or reuse
// them as soon as the call has returned its promise (Y4).
//
// A copy is serialized, or rejected, exactly as its original would have been at the call. Serializing at the call
// would be simpler, but the inputs of a map often share a large part, which would then be held once per input.

import { copyBinary, isBuffer } from "./binary.ts";
import { objectInOrder } from "../text/exact-json.ts";
import { redactError } from "./redact.ts";
import { binaryTypes } from "../protocol/data/values.ts";
import { hasToJson, ignoreFailure, isError } from "./inspect.ts";
import { gettersOf, isMarked, isNodeStream, typeOf, unsentMark } from "./inspect.ts";

type Fields = Record<string, unknown>;

const taskMark = Symbol.for("skein.task");
/** The constructors of these types copy their argument. */
const selfCopying = new Set(["URL", "URLSearchParams", "Headers"]);
/** Copying a part with this many values again is cheaper than remembering its copy. */
const smallSizeMax = 16;
/**
 * The copier is recursive for speed, because every submit runs it. Parts below this depth are not copied (see
 * `valueDepthMax`).
 */
const depthMax = 256;

/** Never throws. Whatever is not data, such as a task, a signal or a stream, stays the same object. */
export function capture<T>(value: T): T {
  // A copy has the type of its original.
  return isObject(value) ? (new Copier().copy(value, "") as T) : value;
}

/** For the inputs of a map. Any other source than an array or a set may be endless, so it is read on demand. */
export function captureInputs<T>(inputs: T): T {
  try {
    // A copy has the type of its original.
    return isObject(inputs) && !isSource(inputs) ? (new Copier().inputs(inputs) as T) : inputs;
  } catch {
    // The call gets the same error when it reads the inputs.
    return inputs;
  }
}

class Copier {
  /** The copies of large parts, by their originals, so that shared parts stay shared. */
  #large: Map<object, object> | undefined;
  /** The objects that contain the current one, and their copies, so that cycles stay cycles. */
  readonly #outer: object[] = [];
  readonly #outerCopies: object[] = [];
  /** How many values have been copied so far. */
  #size = 0;

  /** The collection is only iterated, and each input is serialized on its own. */
  inputs(inputs: object): object {
    if (!Array.isArray(inputs)) {
      const isList = inputs instanceof Set || inputs instanceof Map || ArrayBuffer.isView(inputs);
      return isList ? this.#data(inputs, typeOf(inputs)) : inputs;
    }
    const copy: unknown[] = [...inputs];
    for (let i = 0; i < copy.length; i++) if (isObject(copy[i])) copy[i] = this.copy(copy[i], "");
    return copy;
  }

  copy(value: unknown, key: string | number): unknown {
    if (!isObject(value)) return value;
    const outer = this.#outer.indexOf(value);
    const known = outer < 0 ? this.#large?.get(value) : this.#outerCopies[outer];
    if (known) return known;
    const depth = this.#outer.length;
    if (depth >= depthMax) return value;
    const sizeBefore = this.#size;
    let copy = value;
    try {
      copy = this.#object(value, key);
      if (this.#size - sizeBefore > smallSizeMax) (this.#large ??= new Map()).set(value, copy);
    } catch {
      // The call gets the same error when it serializes the original, and reports the error with its path.
    }
    while (this.#outer.length > depth) this.#outer.pop();
    return copy;
  }

  #object(value: object, key: string | number): object {
    if (taskMark in value || isMarked(value)) return value;
    if (isSource(value)) {
      ignoreFailure(value);
      return value;
    }
    if (!hasToJson(value)) {
      if (Array.isArray(value)) return this.#items(value);
      if (unsentMark in value)
        return Object.defineProperty(this.#fields(value), unsentMark, { value: value[unsentMark] });
      if (Reflect.getPrototypeOf(value) === Object.prototype) return this.#fields(value);
    }
    const type = typeOf(value);
    // The casts are safe, because the name of the type has been checked.
    if (type === "Date") return copyDate(value as Date);
    if (selfCopying.has(type) && value.constructor === Reflect.get(globalThis, type))
      return Reflect.construct(value.constructor, [value]);
    if (isError(value)) return this.#error(value, key);
    if (hasToJson(value) && !isBuffer(value)) return this.#converted(value, key);
    return this.#data(value, type);
  }

  /** Copies an object and ignores its `toJSON`. The casts are safe, because the name of the type is checked first. */
  #data(value: object, type: string): object {
    if (binaryTypes.has(type)) return this.#bytes(value as ArrayBuffer, type);
    if (Array.isArray(value)) return this.#items(value);
    if (type === "Map") return this.#pairs(value as Map<unknown, unknown>);
    if (type === "Set") return this.#members(value as Set<unknown>);
    return type === "Object" ? this.#instance(value) : value;
  }

  /** Call this before copying the parts of an object. */
  #enter<Copy extends object>(value: object, copy: Copy, size: number): Copy {
    this.#outerCopies[this.#outer.length] = copy;
    this.#outer.push(value);
    this.#size += size;
    return copy;
  }

  #bytes(bytes: ArrayBuffer, type: string): object {
    this.#size += bytes.byteLength;
    return copyBinary(type, bytes);
  }

  #error(error: Error, key: string | number): Error {
    const copy = this.#enter(error, new Error(), smallSizeMax);
    delete copy.stack;
    const data = this.copy(redactError(error, String(key)), key);
    return Object.assign(copy, hasToJson(error) ? { toJSON: () => data } : data);
  }

  /** The copy inherits from the original, so that a refusal can still name its class. */
  #converted(value: { toJSON(key: string): unknown }, key: string | number): object {
    const json = value.toJSON(String(key));
    const size = typeof json === "string" ? json.length : 1;
    const copy: object = this.#enter(value, Object.create(value), size);
    // As in JSON, the result of a `toJSON` is not converted again.
    const isConvertible = isObject(json) && hasToJson(json) && !isMarked(json);
    const data = isConvertible ? this.#data(json, typeOf(json)) : this.copy(json, key);
    return Object.defineProperty(copy, "toJSON", { value: () => data });
  }

  #items(items: readonly unknown[]): unknown[] {
    const copy = this.#enter(items, Array<unknown>(items.length), items.length);
    for (let i = 0; i < copy.length; i++) copy[i] = this.copy(items[i], i);
    return copy;
  }

  #pairs(map: ReadonlyMap<unknown, unknown>): object {
    const copy = this.#enter(map, new Map(), map.size);
    for (const [key, value] of map) copy.set(this.copy(key, ""), this.copy(value, ""));
    return copy;
  }

  #members(set: ReadonlySet<unknown>): object {
    const copy = this.#enter(set, new Set(), set.size);
    for (const member of set) copy.add(this.copy(member, ""));
    return copy;
  }

  #instance(value: object): object {
    const prototype = Reflect.getPrototypeOf(value);
    if (prototype && Object.keys(value).length === 0) return value;
    const copy = this.#fields(value);
    // Getters are not serialized, but an option may be one, and only the original has the private fields.
    for (const name of gettersOf(prototype)) {
      if (!Object.hasOwn(copy, name))
        Object.defineProperty(copy, name, { get: () => Reflect.get(value, name) });
    }
    return Object.setPrototypeOf(copy, prototype);
  }

  #fields(value: object): object {
    const copy: Fields = { ...value };
    const names = Object.keys(copy);
    this.#enter(value, copy, names.length);
    for (const name of names) {
      const part = copy[name];
      if (isObject(part)) copy[name] = this.copy(part, name);
    }
    // The spread has moved integer keys to the front, which `objectInOrder` may have prevented in the original.
    const first = names[0]?.[0] ?? "";
    if (first < "0" || first > "9") return copy;
    const order = Object.keys(value);
    if (order.every((name, i) => name === names[i])) return copy;
    return objectInOrder(order.map((name) => [name, copy[name]]));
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

/** A subclass may have its own `toJSON`, for example to include a time zone. */
function copyDate(date: Date): Date {
  const copy = new Date(date.getTime());
  if (date.constructor === Date && !Object.hasOwn(date, "toJSON")) return copy;
  const json = date.toJSON();
  return Object.defineProperty(copy, "toJSON", { value: () => json });
}
