// Reads JSON with tags (values.ts): as real values for programs and tasks, or as plain JSON for commands and
// the CLI. Text without tags costs three searches more than JSON.parse.

import { fromBase64 } from "./binary.ts";
import { isRounded, isWhole, mayRound, parseExact } from "../text/exact-json.ts";
import { fitsStack, replaceNumbers, stringifyExact } from "../text/exact-json.ts";
import { hasDates, replaceDates, withoutSpellings } from "../protocol/data/spellings.ts";
import { BadValue, stepTo } from "./bad-value.ts";
import {
  binaryTypes,
  fileOf,
  isFileName,
  mayHaveTags,
  parseTags,
} from "../protocol/data/values.ts";
import { unsentMark } from "./inspect.ts";
import { valueRules } from "./value-rules.ts";
import type { FileRef } from "../protocol/data/values.ts";

/** Creates the object that represents a file in a decoded value. */
export type MakeFile = (file: FileRef) => unknown;

type Fields = Record<string, unknown>;

interface Reading {
  readonly makeFile: MakeFile;
  readonly isPlain: boolean;
}

export interface DecodeOptions {
  /** An input or an event may come from another language, so every integer beyond 2^53 is a bigint in it. */
  readonly isInput?: boolean;
}

/**
 * Parses JSON text and restores its tags and dates. An integer that a number would round becomes a bigint.
 *
 * @throws SyntaxError, or BadValue with the path
 */
export function decodeValue(text: string, makeFile = asFields, options?: DecodeOptions): unknown {
  const asBigInt = options?.isInput ? unsafeIntegerTag : bigIntTag;
  let json = hasLongDigits(text) ? replaceNumbers(text, asBigInt) : text;
  if (!valueRules.areOld) json = replaceDates(json, dateTag);
  if (!mayHaveTags(json)) return JSON.parse(json);
  if (json.includes('"Unsent"')) json = json.replace(hiddenUnsent, '{"$$skein":$2,$1:');
  return read(parseTags(json), { makeFile, isPlain: false });
}

/**
 * An internal tag that exists only during decoding. A caller cannot send a date as a tag, because 0.11.0 would read it as
 * an object.
 */
const dateType = "spelled date";
const dateTag = (text: string) => `{"$skein":"${dateType}","of":"${text}"}`;

const hiddenUnsent = /\{("[^"\\]*"):(\{"\$skein":"Unsent","of":\[[^\]{]*\]\}),\1:/g;

/** 2 ** 53 has 16 digits, and begins with 9. */
export function hasLongDigits(json: string): boolean {
  return json.length >= 16 && /(?:^|[^\d."])(?:9|\d\d)\d{15}/.test(json);
}

/** Whether the text has a type that JSON.parse would not restore. */
export function hasTypes(json: string): boolean {
  return mayHaveTags(json) || hasDates(json);
}

function bigIntTag(digits: string): string | undefined {
  return isRounded(digits) ? unsafeIntegerTag(digits) : undefined;
}

function unsafeIntegerTag(digits: string): string | undefined {
  const isUnsafe = isWhole(digits) && !Number.isSafeInteger(Number(digits));
  return isUnsafe ? `{"$skein":"BigInt","of":"${digits}"}` : undefined;
}

/**
 * Parses JSON for a view. A number that JSON.parse would round is shown as a bigint's tag, or as text.
 *
 * @throws SyntaxError, also if the value is too deep for the view to be serialized
 */
export function parseForView(json: string): unknown {
  if (!fitsStack(json)) throw new SyntaxError("The value is nested too deeply to be shown.");
  const shown = (digits: string) =>
    bigIntTag(digits) ?? (isRounded(digits) ? `"${digits}"` : digits);
  return JSON.parse(mayRound(json) ? replaceNumbers(json, shown) : json);
}

/**
 * Turns JSON text with tags into JSON text without them. A Map or a Set becomes an array. A bigint, NaN and
 * bytes become text. A file becomes its fields, unless `makeFile` says otherwise. Text without tags and spellings, and
 * text that is not JSON, is returned as it is.
 *
 * @throws BadValue if `makeFile` is given and the name of a file would leave its folder
 */
export function toPlain(text: string, makeFile?: MakeFile): string {
  const json = withoutSpellings(text);
  if (!mayHaveTags(json)) return json;
  let parsed: unknown;
  try {
    parsed = parseTags(json, parseExact);
  } catch {
    // Masters do not parse inputs, and a command gets such a line unchanged.
    return json;
  }
  const plain = plainParsed(parsed, makeFile);
  return mayRound(json) || !fitsStack(json) ? stringifyExact(plain) : JSON.stringify(plain);
}

/** Like `toPlain`, from parsed JSON to parsed JSON. It changes `parsed`. */
export function plainParsed(parsed: unknown, makeFile: MakeFile = asFields): unknown {
  return read(parsed, { makeFile, isPlain: true });
}

/** An input as lists and command lines show it: plain JSON, with each file as its name. It never throws. */
export function shownInput(json: string): string {
  try {
    return toPlain(json, ({ name }) => name);
  } catch {
    // The task fails with the reason, and the list shows what was sent.
    return json;
  }
}

const asFields: MakeFile = ({ hash, size, encoding, name }) => ({ hash, size, encoding, name });

/** An array or an object whose parts are being replaced with their decoded values. */
class Container {
  readonly #parts: Fields;
  /** Undefined for an array. */
  readonly #keys: readonly string[] | undefined;
  readonly #length: number;
  readonly #build: (() => unknown) | undefined;
  #index = -1;

  /** `build` makes the value of a tag, once its parts are read. */
  constructor(parts: object, keys?: readonly string[], build?: () => unknown) {
    this.#parts = Object(parts);
    this.#keys = keys;
    this.#length = keys?.length ?? Number(this.#parts.length);
    this.#build = build;
  }

  get #key(): string | number {
    return this.#keys?.[this.#index] ?? this.#index;
  }

  /** The path segment from this container to its current part. */
  get step(): string {
    return this.#keys === errorKeys ? "" : stepTo(this.#key);
  }

  /** Advances to the next part that is an object. */
  next(): Fields | undefined {
    while (++this.#index < this.#length) {
      const part = this.#parts[this.#key];
      if (isFields(part)) return part;
    }
    return undefined;
  }

  replace(part: unknown): void {
    // JSON.parse makes even "__proto__" an own field, so this never sets a prototype.
    this.#parts[this.#key] = part;
  }

  finish(): unknown {
    return this.#build ? this.#build() : this.#parts;
  }
}

/** Uses an explicit stack instead of recursion, so it can read a value of any depth. */
function read(parsed: unknown, reading: Reading): unknown {
  const root = [parsed];
  const open = [new Container(root)];
  try {
    for (let current = open.at(-1); current; current = open.at(-1)) {
      const part = current.next();
      const value = part ? readObject(part, reading) : open.pop()?.finish();
      if (value instanceof Container) open.push(value);
      else open.at(-1)?.replace(value);
    }
  } catch (error) {
    if (!(error instanceof BadValue)) throw error;
    throw open.slice(1).reduceRight((inner, { step }) => inner.under(step), error);
  }
  return root[0];
}

/** Returns the decoded value of the object, or a `Container` if its parts must be decoded first. */
function readObject(value: Fields, reading: Reading): unknown {
  if (Array.isArray(value)) return new Container(value);
  const hidden = value.$skein;
  if (isFields(hidden) && hidden.$skein === "Unsent" && isNames(hidden.of)) {
    delete value.$skein;
    addUnsent(
      value,
      hidden.of,
      "without its getters. Copy those that you need into a plain object",
    );
  }
  const keys = Object.keys(value);
  const restored = keys[0] === "$skein" ? readTag(value, keys.length, reading) : noTag;
  if (restored !== noTag) return restored;
  if (value.exitCode === 0) giveModes(value);
  return new Container(value, keys);
}

/** A command's result has the modes of its outputs in its layout (layout.ts). */
function giveModes({ outputs, layout }: Fields): void {
  if (!isFields(outputs) || !Array.isArray(layout)) return;
  for (const { kind, name, mode } of layout.filter(isFields)) {
    const tag = kind === "file" && typeof name === "string" ? outputs[name] : undefined;
    if (isFields(tag) && fileOf(tag) && typeof mode === "number") tag.mode ??= mode;
  }
}

/** The keys of an Error tag, which are omitted from the path of a bad value. */
const errorKeys = ["of"];
const noTag = Symbol("no tag");

function readTag(tag: Fields, keys: number, reading: Reading): unknown {
  const { $skein: type, of } = tag;
  if (type === "File") return readFile(tag, reading);
  if (keys !== 2 || typeof type !== "string") return noTag;
  if (typeof of === "string") return readText(type, of, reading);
  if (Array.isArray(of)) return readList(type, of, reading);
  if (type !== "Error" || !isFields(of)) return noTag;
  // The fields are a tag themselves if one of them is named `$skein`.
  const build = () => (reading.isPlain || !isFields(tag.of) ? tag.of : toError(tag.of));
  return new Container(tag, errorKeys, build);
}

function readFile(tag: Fields, { makeFile }: Reading): unknown {
  const file = fileOf(tag);
  if (!file) return noTag;
  if (makeFile === asFields || isFileName(file.name)) return makeFile(file);
  const name = JSON.stringify(file.name.slice(0, 200));
  throw new BadValue(`${name} is not a valid file name. Use a relative path without ".."`);
}

function readText(type: string, text: string, { isPlain }: Reading): unknown {
  if (binaryTypes.has(type)) return isPlain ? text : fromBase64(type, text);
  if (type === dateType && !isPlain) return new Date(text);
  if (type === "BigInt" && /^-?\d+$/.test(text)) return isPlain ? text : BigInt(text);
  if (type === "Number" && /^(?:NaN|-?Infinity)$/.test(text)) return isPlain ? text : Number(text);
  return noTag;
}

function readList(type: string, items: unknown[], reading: Reading): unknown {
  if (type === "Set") {
    return new Container(items, undefined, () => (reading.isPlain ? items : new Set(items)));
  }
  if (type === "Unsent" && isNames(items)) {
    const how = "as empty, because it has no public fields. Send its data instead";
    return reading.isPlain ? {} : addUnsent({}, items, how);
  }
  if (!items.every(isPair)) return noTag;
  const isObject = type === "Object" && items.every(([key]) => typeof key === "string");
  if (!isObject && type !== "Map") return noTag;
  if (isObject) return new Container(items, undefined, () => Object.fromEntries(items));
  return new Container(items, undefined, () => (reading.isPlain ? items : new Map(items)));
}

/** The object prints and compares as before, but each member that it has lost throws. */
function addUnsent(object: object, names: readonly string[], how: string): object {
  const [name, ...members] = names;
  const get = () => {
    throw new TypeError(`This ${name} was serialized ${how}.`);
  };
  for (const member of members) {
    // Promises and JSON look for these in every value.
    if (member === "then" || member === "toJSON" || Object.hasOwn(object, member)) continue;
    const set = (value: unknown) => Object.defineProperty(object, member, { ...field, value });
    Object.defineProperty(object, member, { get, set, configurable: true });
  }
  return Object.defineProperty(object, unsentMark, { value: names });
}

const field = { enumerable: true, writable: true };

function isNames(items: unknown): items is string[] {
  return Array.isArray(items) && items.every((item) => typeof item === "string");
}

function isPair(item: unknown): item is [unknown, unknown] {
  return Array.isArray(item) && item.length === 2;
}

function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null;
}

const errorClasses = [TypeError, RangeError, SyntaxError, ReferenceError, EvalError, URIError];
const hiddenFields = new Set(["name", "message", "stack", "cause"]);

function toError(fields: Fields): Error {
  const error = new (errorClasses.find(({ name }) => name === fields.name) ?? Error)();
  // This stack would show the decoder instead of the path of the error.
  delete error.stack;
  for (const [key, value] of Object.entries(fields)) {
    const enumerable = !hiddenFields.has(key);
    Object.defineProperty(error, key, { value, enumerable, writable: true, configurable: true });
  }
  return error;
}
