// Writes a value as JSON with tags (values.ts), and refuses a value that JSON would silently lose.
//
// An input must arrive unchanged, so an input that would change is rejected (Y6). A result belongs to finished work, so
// it is converted as `Json<T>` describes. Any further member that the result loses, such as a getter or the state of an
// AbortSignal, throws when the reader uses it.
//
// Most values need no tags. A quick walk finds that out, and JSON.stringify does the rest. A replacer would
// make every value several times slower, and JSON.stringify would search base64 for characters to escape.

import { isBuffer, toBase64 } from "./binary.ts";
import { JsonText } from "../text/exact-json.ts";
import { redactError, redactResponse, type TextMask } from "./redact.ts";
import { dateJson, isLongNumber, numberJson } from "../protocol/data/spellings.ts";
import { BadValue, ChangedValue, isTooLong, stepTo, tooDeep, valueDepthMax } from "./bad-value.ts";
import { binaryTypes, fileJson } from "../protocol/data/values.ts";
import {
  fileMark,
  gettersOf,
  hasToJson,
  ignoreFailure,
  isError,
  isHttpResponse,
  isMarked,
  isNodeStream,
  publicMembersOf,
  referenceMark,
  typeOf,
  unsentMark,
} from "./inspect.ts";
import { valueRules } from "./value-rules.ts";
import type { FileRef } from "../protocol/data/values.ts";

export interface EncodeOptions {
  /** Called for each position that holds a file. */
  readonly onFile?: (file: FileRef) => void;
  /** Returns the number of a reference to a job's output. Without it, references are refused. */
  readonly onReference?: (job: string, task: number | undefined, reference: object) => number;
  /** Returns the mask for an error inside the value. Other data is never masked. */
  readonly errorMask?: () => TextMask;
  /** Set for an input or an event. With "converted", a schema checks it, so `toJSON` is honored and a class may be lost. */
  readonly input?: "exact" | "converted" | undefined;
}

type Fields = Readonly<Record<string, unknown>>;

/** The quick walk gives up at this depth, because it does not detect cycles. */
const depthMax = 32;

/** @throws BadValue with the path, or an error for which `isTooLong` is true */
export function encodeValue(value: unknown, options?: EncodeOptions): string {
  // For ids and indexes, setting up JSON.stringify takes longer than the conversion.
  if (Number.isSafeInteger(value)) return String(value);
  const own = valueRules.areOld ? { ...options, input: undefined } : options;
  const isQuick = isPlain(value, own?.input !== undefined);
  const json = isQuick ? stringify(value) : new Writer(own).write(value);
  if (json !== undefined) return json;
  const isCode = typeof value === "function" || typeof value === "symbol";
  throw new BadValue(isCode ? `it is a ${typeof value}` : "it is undefined");
}

/** TypeScript's declaration omits that undefined, functions and symbols yield undefined. */
const stringify: (value: unknown) => string | undefined = JSON.stringify;

/** Whether JSON.stringify produces the same text for this value as `encodeValue`. It returns false if it is not sure. */
function isPlain(value: unknown, isInput = false, depth = 0): boolean {
  if (typeof value === "object") return value === null || isPlainInside(value, isInput, depth + 1);
  if (typeof value === "function" || typeof value === "symbol") return !isInput;
  if (typeof value !== "number") return typeof value !== "bigint";
  return Number.isFinite(value) && (!isLongNumber(value) || valueRules.areOld);
}

function isPlainInside(value: object, isInput: boolean, depth: number): boolean {
  if (depth > depthMax) return false;
  // A replay is refused if it compares the `constructor` of a step's error, so errors are ruled out first.
  if ("stack" in value && value instanceof Error) return false;
  if (hasToJson(value)) return false;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      const item: unknown = value[i];
      if (item === undefined ? isInput : !isPlain(item, isInput, depth)) return false;
    }
    return true;
  }
  const prototype = Reflect.getPrototypeOf(value);
  if (prototype === Object.prototype ? unsentMark in value : !isRecord(value, prototype, isInput))
    return false;
  let isEmpty = true;
  for (const key in value) {
    if (key === "$skein" || !isPlain((value as Fields)[key], isInput, depth)) return false;
    isEmpty = false;
  }
  return !isEmpty || prototype === Object.prototype;
}

/** The prototypes that passed `isRecord` last. Long arrays usually hold objects of one class. */
const recordPrototypes: Partial<Record<"input" | "result", unknown>> = {};

/** Whether an object of a class is written as its fields, and nothing else. */
function isRecord(value: object, prototype: object | null, isInput: boolean): boolean {
  const use = isInput ? "input" : "result";
  if (unsentMark in value) return false;
  if (prototype === recordPrototypes[use]) return true;
  // This is the only code that sees the promise of an async getter, so it must handle a rejection.
  ignoreFailure(value);
  if (fileMark in value || value instanceof Error || isNodeStream(value)) return false;
  if (typeOf(value) !== "Object" || value instanceof JsonText) return false;
  if ((isInput ? publicMembersOf : gettersOf)(prototype).length > 0) return false;
  recordPrototypes[use] = prototype;
  return true;
}

/** Writes an object's parts. It yields each container among them, and is resumed with that one's JSON. */
type Parts = Generator<Container, string, string>;

/** An object whose parts are still to be written. */
interface Container {
  /** The object by which a cycle through this container is detected. */
  readonly identity: unknown;
  readonly parts: Parts;
  readonly key: string | number;
  /** Converts the key to a segment of an error's path. */
  readonly step: typeof stepTo;
}

class Writer {
  #options: EncodeOptions;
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
    if (!(given instanceof Error) && given instanceof JsonText) return given.text;
    const value = hasToJson(given) ? this.#converted(given, String(key)) : given;
    if (this.#options.input && (typeof value === "function" || typeof value === "symbol"))
      throw new BadValue(`it is a ${typeof value}`);
    if (typeof value === "bigint") return tag("BigInt", `"${value}"`);
    if (typeof value === "number")
      return Number.isFinite(value) ? numberJson(value) : tag("Number", `"${value}"`);
    if (typeof value !== "object" || value === null) return stringify(value);
    // Most `toJSON` methods return a new object each time, which hides a cycle. Some break the cycle themselves, so allow
    // a few levels.
    const identity = this.#outer.size < depthMax ? value : given;
    if (this.#outer.has(identity)) throw new BadValue("it contains a circular reference");
    const parts = Array.isArray(value) ? this.#list(value) : this.#object(value);
    if (typeof parts !== "object") return parts;
    this.#outer.add(identity);
    return { identity, parts, key, step };
  }

  #converted(value: { toJSON(key: string): unknown }, key: string): unknown {
    const { input, errorMask } = this.#options;
    if (isBuffer(value) || isMarked(value)) return value;
    // A subclass may have its own `toJSON`, for example to include a time zone. In a result, `Json<T>` still types it as
    // a Date.
    if (isDate(value) && !valueRules.areOld && !(input && hasOwnJson(value))) return value;
    if (input === "exact")
      throw new ChangedValue(`it is ${described(value)}, which its toJSON() would change`);
    if (isError(value)) return redactError(value, key, errorMask?.());
    const json = value.toJSON(key);
    // Like an invalid Date, an invalid value of Day.js, Luxon or Moment has the JSON null and the `valueOf` NaN.
    if (input && json === null && Number.isNaN(value.valueOf?.())) throw invalidDate();
    return typeof value === "object" && isHttpResponse(value) ? redactResponse(json) : json;
  }

  /** Near the depth limit, every level must be counted. */
  #isPlain(value: unknown): boolean {
    const hasRoom = this.#outer.size + depthMax <= valueDepthMax;
    return hasRoom && isPlain(value, this.#options.input !== undefined);
  }

  #part(value: unknown, key: string | number, step = stepTo): Container | string | undefined {
    try {
      return this.#isPlain(value) ? stringify(value) : this.#special(value, key, step);
    } catch (error) {
      throw placed(error, step(key));
    }
  }

  /** A field that is left out still reads as undefined, but an item becomes null. */
  #item(value: unknown, index: number, step = stepTo): Container | string {
    const item = this.#part(value, index, step);
    if (item !== undefined || !this.#options.input) return item ?? "null";
    throw new BadValue("it is undefined, which would become null").under(step(index));
  }

  #object(value: object): Parts | string | undefined {
    // The casts below are safe, because each follows a check of a mark or of a built-in type's name.
    if (fileMark in value) return this.#file(value as unknown as FileRef);
    if (referenceMark in value) return this.#reference(value as unknown as { job: string });
    const type = isBuffer(value) ? "Buffer" : typeOf(value);
    if (type === "Date") return this.#date(value as Date);
    if (binaryTypes.has(type)) return tag(type, `"${toBase64(value as ArrayBuffer)}"`);
    if (type === "Map") return tagged(type, this.#pairs(value as Map<unknown, unknown>));
    if (type === "Set") return tagged(type, this.#list([...(value as Set<unknown>)]));
    if (isError(value)) {
      const fields = redactError(value, "", this.#options.errorMask?.());
      return tagged("Error", this.#errorFields(Object(fields)));
    }
    const unboxed: unknown = boxedTypes.has(type) ? value.valueOf() : value;
    if (typeof unboxed !== "object") return this.write(unboxed);
    ignoreFailure(value);
    const loss = lossOf(value, type);
    if (loss !== undefined) throw new BadValue(loss);
    const isEmpty = type === "RegExp" || Object.keys(value).length === 0;
    const members = isEmpty ? membersOf(value) : [];
    if (members.length > 0) return this.#unsent(value, type, members);
    const unsent = this.#lostMembers(value);
    return unsent && isEmpty ? unsent : this.#fields(value as Fields, unsent);
  }

  #date(date: Date): string {
    if (this.#options.input && Number.isNaN(Number(date))) throw invalidDate();
    return dateJson(date);
  }

  #unsent(value: object, type: string, members: readonly PropertyKey[]): string {
    const name = type === "Object" ? value.constructor?.name || type : type;
    if (this.#field !== undefined && !this.#options.input)
      return unsentTag([name, ...members.filter((key) => typeof key === "string")]);
    throw new BadValue(
      type === "RegExp"
        ? "it is a RegExp. Send its source and flags"
        : `it is an instance of ${name}, which has no public fields. Send its data`,
    );
  }

  /** Getters are not called, because they may be slow or have side effects. The compiler still types them as fields. */
  #lostMembers(value: object): string | undefined {
    const { input } = this.#options;
    const prototype = Reflect.getPrototypeOf(value);
    const lost = publicMembersOf(prototype).filter((name) => !isField(value, name));
    if (input === "exact" && lost.length > 0) {
      const names = lost.slice(0, 3).join(", ");
      throw new ChangedValue(`it is ${described(value)}, which would lose its members (${names})`);
    }
    if (input === "exact" && unsentMark in value) {
      const [name, ...members] = Object(value[unsentMark]);
      const names = members.slice(0, 3).join(", ");
      throw new ChangedValue(`it is a recorded ${name}, which has lost its members (${names})`);
    }
    if (input || valueRules.areOld) return undefined;
    if (unsentMark in value) return unsentTag(value[unsentMark]);
    const getters = lost.filter((name) => gettersOf(prototype).includes(name));
    return getters.length > 0
      ? unsentTag([String(value.constructor?.name), ...getters])
      : undefined;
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
      const item = this.#item(items[i], i);
      json += `${i > 0 ? "," : ""}${typeof item === "string" ? item : yield item}`;
    }
    return `[${json}]`;
  }

  *#pairs(map: ReadonlyMap<unknown, unknown>): Parts {
    const pairs = [...map];
    if (this.#isPlain(pairs)) return JSON.stringify(pairs);
    let json = "";
    for (const [i, [key, value]] of pairs.entries()) {
      const first = this.#item(key, i, () => `.keys()[${i}]`);
      const name = typeof first === "string" ? first : yield first;
      const second = this.#item(value, i, () => `.get(${name})`);
      json += `${i > 0 ? "," : ""}[${name},${typeof second === "string" ? second : yield second}]`;
    }
    return `[${json}]`;
  }

  /** An error always arrives as a copy, so its fields are converted even in an input. */
  *#errorFields(fields: Fields): Parts {
    const outer = this.#options;
    this.#options = { ...outer, input: undefined };
    const json = yield* this.#fields(fields);
    this.#options = outer;
    return json;
  }

  *#fields(fields: Fields, unsent?: string): Parts {
    const escapes = Object.hasOwn(fields, "$skein");
    const outerField = this.#field;
    let json = "";
    for (const key of Object.keys(fields)) {
      this.#field = key;
      const field = this.#part(fields[key], key);
      if (field === undefined) continue;
      const part = typeof field === "string" ? field : yield field;
      if (json !== "") json += ",";
      else if (unsent && !escapes) json = `${JSON.stringify(key)}:${unsent},`;
      json += escapes ? `[${JSON.stringify(key)},${part}]` : `${JSON.stringify(key)}:${part}`;
    }
    this.#field = outerField;
    return escapes ? tag("Object", `[${json}]`) : `{${json}}`;
  }
}

const boxedTypes = new Set(["Number", "String", "Boolean", "BigInt"]);

function isField(value: object, name: string): boolean {
  return Object.prototype.propertyIsEnumerable.call(value, name);
}

function isDate(value: unknown): value is Date {
  return typeOf(value) === "Date";
}

function hasOwnJson(date: Date): boolean {
  if (date.constructor === Date && !Object.hasOwn(date, "toJSON")) return false;
  return date.toJSON() !== new Date(date.getTime()).toJSON();
}

function invalidDate(): BadValue {
  return new BadValue("it is an invalid date");
}

function described(value: object): string {
  const name = value.constructor?.name;
  return name && name !== "Object" ? `an instance of ${name}` : "an object";
}

function unsentTag(names: unknown): string {
  return tag("Unsent", JSON.stringify(names));
}

function tag(type: string, json: string): string {
  return `{"$skein":"${type}","of":${json}}`;
}

function* tagged(type: string, parts: Parts): Parts {
  return tag(type, yield* parts);
}

/** Adds a segment to the path of an error. A getter or a `toJSON` may have thrown the error. */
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
