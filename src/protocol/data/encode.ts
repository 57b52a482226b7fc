// Writes a value as JSON with tags (values.ts), and refuses a value that JSON would silently lose.
//
// One loss is allowed. A field may hold an object without public data, such as an AbortSignal, which the
// other side often never reads. The sender is warned, and the object that arrives throws when it is used.
//
// Most values need no tags. A quick walk finds that out, and JSON.stringify does the rest. A replacer would
// make every value several times slower, and JSON.stringify would search base64 for characters to escape.

import { isBuffer, toBase64 } from "./binary.ts";
import { JsonNumber } from "./exact-json.ts";
import { redactError, redactResponse, type TextMask } from "./redact.ts";
import {
  BadValue,
  binaryTypes,
  fileMark,
  fileJson,
  hasToJson,
  ignoreFailure,
  isError,
  isHttpResponse,
  isMarked,
  isNodeStream,
  isTooLong,
  referenceMark,
  stepTo,
  tooDeep,
  typeOf,
  valueDepthMax,
  warnOfGetters,
  warnOnce,
} from "./values.ts";
import type { FileRef } from "./values.ts";

export interface EncodeOptions {
  /** Called for each place that holds a file. */
  readonly onFile?: (file: FileRef) => void;
  /** Returns the number of a reference to a job's output. Without it, references are refused. */
  readonly onReference?: (job: string, task: number | undefined, reference: object) => number;
  /** Returns the mask for an error inside the value. Other data is never masked. */
  readonly errorMask?: () => TextMask;
  /** Warns about a function inside the value, which the receiver does not get. */
  readonly warnsOfFunctions?: boolean;
}

type Fields = Readonly<Record<string, unknown>>;

/** The quick walk gives up at this depth, because it does not detect cycles. */
const depthMax = 32;

/** @throws BadValue with the place, or an error for which `isTooLong` is true */
export function encodeValue(value: unknown, options?: EncodeOptions): string {
  // For ids and indexes, setting up JSON.stringify takes longer than the conversion.
  if (Number.isFinite(value)) return String(value);
  const isQuick = isPlain(value, options?.warnsOfFunctions);
  const json = isQuick ? stringify(value) : new Writer(options).write(value);
  if (json !== undefined) return json;
  const isCode = typeof value === "function" || typeof value === "symbol";
  throw new BadValue(isCode ? `it is a ${typeof value}` : "it is undefined");
}

/** TypeScript's declaration omits that undefined, functions and symbols yield undefined. */
const stringify: (value: unknown) => string | undefined = JSON.stringify;

/**
 * Whether JSON.stringify writes the value as `encodeValue` does. In doubt it says no. With `findsFunctions`, it
 * also says no to a function.
 */
export function isPlain(value: unknown, findsFunctions = false, depth = 0): boolean {
  if (typeof value === "object")
    return value === null || isPlainInside(value, findsFunctions, depth + 1);
  if (typeof value === "function") return !findsFunctions;
  return typeof value === "number" ? Number.isFinite(value) : typeof value !== "bigint";
}

function isPlainInside(value: object, findsFunctions: boolean, depth: number): boolean {
  if (depth > depthMax) return false;
  // A replay is refused if it compares the `constructor` of a step's error, so errors are ruled out first.
  if ("stack" in value && value instanceof Error) return false;
  if (hasToJson(value)) return value.constructor === Date;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++)
      if (!isPlain(value[i], findsFunctions, depth)) return false;
    return true;
  }
  if (value.constructor !== Object && !isRecord(value)) return false;
  let isEmpty = true;
  for (const key in value) {
    if (key === "$skein" || !isPlain((value as Fields)[key], findsFunctions, depth)) return false;
    isEmpty = false;
  }
  return !isEmpty || Object.getPrototypeOf(value) === Object.prototype;
}

/** The class that passed `isRecord` last. Long arrays usually hold objects of one class. */
let recordClass: unknown = Object;

/** Whether an object of a class is written as its fields. */
function isRecord(value: object): boolean {
  if (value.constructor === recordClass) return true;
  // The promise of an async getter is seen only here.
  ignoreFailure(value);
  if (fileMark in value || value instanceof Error || isNodeStream(value)) return false;
  if (typeOf(value) !== "Object") return false;
  warnOfGetters(value, value);
  recordClass = value.constructor;
  return true;
}

/** Writes an object's parts. It yields each container among them, and is resumed with that one's JSON. */
type Parts = Generator<Container, string, string>;

/** An object whose parts are still to be written. */
interface Container {
  /** What would occur again inside it if it were circular. */
  readonly identity: unknown;
  readonly parts: Parts;
  readonly key: string | number;
  /** Turns the key into a step of an error's place. */
  readonly step: typeof stepTo;
}

class Writer {
  readonly #options: EncodeOptions;
  /** The objects that contain the current one. */
  readonly #outer = new Set<unknown>();
  /** The name of the innermost field that contains the current value. */
  #field: string | undefined;

  constructor(options: EncodeOptions = {}) {
    this.#options = options;
  }

  /** Writes a value that is not plain. Returns undefined for what JSON leaves out. */
  write(value: unknown): string | undefined {
    const root = this.#special(value, "", stepTo);
    if (typeof root !== "object") return root;
    const open = [root];
    let json = "";
    for (let current = open.at(-1); current; current = open.at(-1)) {
      if (open.length > valueDepthMax) throw tooDeep();
      try {
        const next = current.parts.next(json);
        if (next.done) {
          json = next.value;
          this.#outer.delete(current.identity);
          open.pop();
        } else open.push(next.value);
      } catch (error) {
        throw open.slice(1).reduceRight((inner, { key, step }) => placed(inner, step(key)), error);
      }
    }
    return json;
  }

  #special(
    given: unknown,
    key: string | number,
    step: typeof stepTo,
  ): Container | string | undefined {
    if (!(given instanceof Error) && given instanceof JsonNumber) return given.text;
    const converts = hasToJson(given) && !isBuffer(given) && !isMarked(given);
    const value = converts ? converted(given, String(key), this.#options) : given;
    if (this.#options.warnsOfFunctions && this.#outer.size > 0) warnOfFunction(value);
    if (typeof value === "bigint") return tag("BigInt", `"${value}"`);
    if (typeof value === "number" && !Number.isFinite(value)) return tag("Number", `"${value}"`);
    if (typeof value !== "object" || value === null) return stringify(value);
    // Most `toJSON` methods return a new object each time, which hides a cycle. Some stop it themselves, so allow a few rounds.
    const identity = this.#outer.size < depthMax ? value : given;
    if (this.#outer.has(identity)) throw new BadValue("it contains a circular reference");
    const parts = Array.isArray(value) ? this.#list(value) : this.#object(value);
    if (typeof parts !== "object") return parts;
    this.#outer.add(identity);
    return { identity, parts, key, step };
  }

  /** Near the limit, every level must be counted. */
  #isPlain(value: unknown): boolean {
    const hasRoom = this.#outer.size + depthMax <= valueDepthMax;
    return hasRoom && isPlain(value, this.#options.warnsOfFunctions);
  }

  #part(value: unknown, key: string | number, step = stepTo): Container | string | undefined {
    try {
      return this.#isPlain(value) ? stringify(value) : this.#special(value, key, step);
    } catch (error) {
      throw placed(error, step(key));
    }
  }

  #object(value: object): Parts | string | undefined {
    // The marks and the names of the built-in types stand for the casts below.
    if (fileMark in value) return this.#file(value as unknown as FileRef);
    if (referenceMark in value) return this.#reference(value as unknown as { job: string });
    const type = isBuffer(value) ? "Buffer" : typeOf(value);
    if (binaryTypes.has(type)) return tag(type, `"${toBase64(value as ArrayBuffer)}"`);
    if (type === "Map") return tagged(type, this.#pairs(value as Map<unknown, unknown>));
    if (type === "Set") return tagged(type, this.#list([...(value as Set<unknown>)]));
    if (isError(value)) {
      const fields = redactError(value, "", this.#options.errorMask?.());
      return tagged("Error", this.#fields(Object(fields)));
    }
    const unboxed: unknown = boxedTypes.has(type) ? value.valueOf() : value;
    if (typeof unboxed !== "object") return this.write(unboxed);
    ignoreFailure(value);
    const loss = lossOf(value, type);
    if (loss !== undefined) throw new BadValue(loss);
    const isEmpty = type === "RegExp" || Object.keys(value).length === 0;
    const members = isEmpty ? membersOf(value) : [];
    return members.length > 0 ? this.#unsent(value, type, members) : this.#fields(value as Fields);
  }

  #unsent(value: object, type: string, members: readonly PropertyKey[]): string {
    const name = type === "Object" ? value.constructor?.name || type : type;
    const loss =
      type === "RegExp"
        ? "it is a RegExp. Send its source and flags"
        : `it is an instance of ${name}, which has no public fields. Send its data, or give the class a toJSON()`;
    if (this.#field === undefined) throw new BadValue(loss);
    warnOnce(
      "SKEIN_UNSENT",
      name,
      () => `The field ${JSON.stringify(this.#field)} is serialized as empty: ${loss}.`,
    );
    return tag(
      "Unsent",
      JSON.stringify([name, ...members.filter((key) => typeof key === "string")]),
    );
  }

  #file(file: FileRef): string {
    const { hash, size, encoding, name } = file;
    this.#options.onFile?.({ hash, size, encoding, name });
    return fileJson(file);
  }

  #reference(reference: { job: string; task?: number }): string {
    const { job, task } = reference;
    const { onReference } = this.#options;
    if (onReference) return `{"$skein":${onReference(job, task, reference)}}`;
    throw new BadValue(
      "it refers to a job's output, which is allowed only in an input. Await the result",
    );
  }

  *#list(items: readonly unknown[]): Parts {
    let json = "";
    for (let i = 0; i < items.length; i++) {
      const item = this.#part(items[i], i) ?? "null";
      json += `${i > 0 ? "," : ""}${typeof item === "string" ? item : yield item}`;
    }
    return `[${json}]`;
  }

  *#pairs(map: ReadonlyMap<unknown, unknown>): Parts {
    const pairs = [...map];
    if (this.#isPlain(pairs)) return JSON.stringify(pairs);
    let json = "";
    for (const [i, [key, value]] of pairs.entries()) {
      const first = this.#part(key, i, () => `.keys()[${i}]`) ?? "null";
      const name = typeof first === "string" ? first : yield first;
      const second = this.#part(value, i, () => `.get(${name})`) ?? "null";
      json += `${i > 0 ? "," : ""}[${name},${typeof second === "string" ? second : yield second}]`;
    }
    return `[${json}]`;
  }

  *#fields(fields: Fields): Parts {
    const escapes = Object.hasOwn(fields, "$skein");
    const outerField = this.#field;
    let json = "";
    for (const key of Object.keys(fields)) {
      this.#field = key;
      const field = this.#part(fields[key], key);
      if (field === undefined) continue;
      const part = typeof field === "string" ? field : yield field;
      if (json !== "") json += ",";
      json += escapes ? `[${JSON.stringify(key)},${part}]` : `${JSON.stringify(key)}:${part}`;
    }
    this.#field = outerField;
    return escapes ? tag("Object", `[${json}]`) : `{${json}}`;
  }
}

const boxedTypes = new Set(["Number", "String", "Boolean", "BigInt"]);

function converted(
  value: { toJSON(key: string): unknown },
  key: string,
  options: EncodeOptions,
): unknown {
  if (isError(value)) return redactError(value, key, options.errorMask?.());
  const json = value.toJSON(key);
  if (typeOf(value) === "Object" && typeOf(json) === "Object") warnOfGetters(value, Object(json));
  if (typeof value !== "object" || !isHttpResponse(value)) return json;
  warnOnce(
    "SKEIN_UNSENT",
    "an HTTP response",
    () =>
      "An HTTP response is serialized without its request, which may hold credentials. Pass only the fields that you need.",
  );
  return redactResponse(json);
}

function warnOfFunction(value: unknown): void {
  if (typeof value !== "function") return;
  const text = "An input contains a function, which is lost. Send plain data.";
  warnOnce("SKEIN_UNSENT", "a function", () => text);
}

function tag(type: string, json: string): string {
  return `{"$skein":"${type}","of":${json}}`;
}

function* tagged(type: string, parts: Parts): Parts {
  return tag(type, yield* parts);
}

/** Adds a step to the place of an error. A getter or a `toJSON` may have thrown it. */
function placed(error: unknown, step: string): unknown {
  if (error instanceof BadValue) return error.under(step);
  if (!(error instanceof Error) || isTooLong(error)) return error;
  return new BadValue(error.message, { cause: error }).under(step);
}

/** Says why the data in an object cannot be written, and what to do. */
function lossOf(value: object, type: string): string | undefined {
  if (type === "Promise") return "it is a Promise. Await it";
  if (type === "Blob" || type === "File") return `it is a ${type}. Store it with put()`;
  if (isNodeStream(value) || type === "ReadableStream")
    return "it is a stream. Store it with put()";
  const isIterator = "next" in value && Object.keys(value).length === 0;
  return isIterator ? "it is an iterator. Collect its items in an array" : undefined;
}

/** The methods and getters of an object's classes. Without any, an object that has no fields is really empty. */
function membersOf(value: object): PropertyKey[] {
  const above = Reflect.getPrototypeOf(value);
  if (above === null || Reflect.getPrototypeOf(above) === null) return [];
  return [...Reflect.ownKeys(above).filter((key) => key !== "constructor"), ...membersOf(above)];
}
