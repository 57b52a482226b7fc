// The format of inputs and results. A value is JSON, and a type that JSON lacks is a tag: an object whose
// first key is `$skein`.
//
//     {"$skein":"Map","of":[[key,value]]}    {"$skein":"Set","of":[item]}
//     {"$skein":"BigInt","of":"12"}          {"$skein":"Number","of":"NaN"}
//     {"$skein":"Float32Array","of":"…"}     base64, little-endian; the same for the other `binaryTypes`
//     {"$skein":"Error","of":{"name":"…","message":"…","stack":"…"}}
//     {"$skein":"File","hash":"…","size":1,"encoding":"bytes","name":"a.bam"}
//     {"$skein":"Unsent","of":["RegExp","exec",…]}   a class and its members; its contents stayed behind
//     {"$skein":"Object","of":[[key,value]]} an object that has a key `$skein` itself
//     {"$skein":0}                           the output of another job, in a reference line only
//
// A Date has no tag, but a spelling of its own (spellings.ts).
//
// Tags stand where their values stand, so a result can be inserted into an input without parsing it (K2).
// An "Object" lists pairs, so that the encoder never writes a user's key `$skein` as a key. Code that finds
// files and references therefore needs no context, and neither do workers that know no tags.
//
// An object that is not exactly a tag is ordinary data, because older programs do not escape their keys.
//
// For that reason, versions before 0.7.0 would neither keep nor open a file whose tag had a further key. So
// a mode is written as a first "encoding", which their JSON.parse replaces with the second:
//
//     {"$skein":"File","hash":"…","size":1,"encoding":"mode 755","encoding":"bytes","name":"tool"}
//
// The getters that an instance has lost are hidden from other parsers in the same way, under its first key:
//
//     {"id":{"$skein":"Unsent","of":["Order","total"]},"id":7}

import { hashPattern, type PayloadHash } from "../ids.ts";

/** The fields of a File tag. A directory has the encoding "tar". */
export interface FileRef {
  readonly hash: PayloadHash;
  readonly size: number;
  readonly encoding: "json" | "bytes" | "tar";
  readonly name: string;
  /** The permissions of a single file, unless they are `usualFileMode`. */
  readonly mode?: number | undefined;
}

export const usualFileMode = 0o644;

/** Marks a `StoredFile`. Each bundle has its own copy of the class. */
export const fileMark: unique symbol = Symbol.for("skein.file");
/** Marks a reference to the output of a job, which has the fields of an `OutputRef`. */
export const referenceMark: unique symbol = Symbol.for("skein.reference");

/** Marks a decoded object that has lost members. It holds the contents of their Unsent tag. */
export const unsentMark: unique symbol = Symbol.for("skein.unsent");

/**
 * Whether this copy of the codec serves code of 0.11.0 or older, for which a date is a string and any input is converted.
 * Only the slot of an old bundle sets it.
 */
export const valueRules = { areOld: false };

export const binaryTypes = /* @__PURE__ */ listBinaryTypes();

function listBinaryTypes(): ReadonlySet<string> {
  return new Set([
    ...[
      "ArrayBuffer",
      "Buffer",
      "DataView",
      "Uint8ClampedArray",
      "BigInt64Array",
      "BigUint64Array",
    ],
    ...[8, 16, 32].flatMap((bits) => [`Int${bits}Array`, `Uint${bits}Array`]),
    ...[16, 32, 64].map((bits) => `Float${bits}Array`),
  ]);
}

/** The name of a built-in type, or "Object". Unlike instanceof, it is also right in another realm (node:vm). */
export function typeOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}

export function isError(value: unknown): value is Error {
  if (typeof value !== "object" || value === null) return false;
  return value instanceof Error || typeOf(value) === "Error";
}

/** For an object with a `toJSON`: whether it is a stream that refers to its request, as superagent's response is. */
export function isHttpResponse(value: object): boolean {
  return "req" in value && "pipe" in value;
}

export function hasToJson(value: unknown): value is { toJSON(key: string): unknown } {
  return typeof (value as { toJSON?: unknown } | null | undefined)?.toJSON === "function";
}

const knownGetters = new WeakMap<object, readonly string[]>();

/** The getters of a class and of its superclasses. */
export function gettersOf(prototype: object | null): readonly string[] {
  const above = prototype && Reflect.getPrototypeOf(prototype);
  if (!prototype || !above) return [];
  const known = knownGetters.get(prototype);
  if (known) return known;
  const members = Object.entries(Object.getOwnPropertyDescriptors(prototype));
  const own = members.filter(([, member]) => member.get !== undefined).map(([name]) => name);
  const names = [...own, ...gettersOf(above)];
  knownGetters.set(prototype, names);
  return names;
}

const knownMembers = new WeakMap<object, readonly string[]>();

/** The methods and getters of a class and of its superclasses. Libraries mark their internals with `_` or `$`. */
export function publicMembersOf(prototype: object | null): readonly string[] {
  const above = prototype && Reflect.getPrototypeOf(prototype);
  if (!prototype || !above) return [];
  const known = knownMembers.get(prototype);
  if (known) return known;
  const own = Object.getOwnPropertyNames(prototype).filter(
    (name) => name !== "constructor" && !/^[_$]/.test(name),
  );
  const names = [...own, ...publicMembersOf(above)];
  knownMembers.set(prototype, names);
  return names;
}

/** Whether the value is a stored file or a reference. */
export function isMarked(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  return fileMark in value || referenceMark in value;
}

/** A stream of Node has public fields, but they are not its data. */
export function isNodeStream(value: object): boolean {
  return "_readableState" in value || "_writableState" in value;
}

/** A promise or a stream that fails before anything reads it would end the process. A later reader still gets the error. */
export function ignoreFailure(value: unknown): void {
  if (typeof value !== "object" || value === null) return;
  // A subclass may be lazy, and start its work in `then`.
  if (value instanceof Promise) void Promise.prototype.then.call(value, undefined, () => {});
  if (!isNodeStream(value) || watchedStreams.has(value)) return;
  watchedStreams.add(value);
  if ("on" in value && typeof value.on === "function") value.on("error", () => {});
}

/** A pooled socket may be part of many values, and must not get a listener for each. */
const watchedStreams = new WeakSet<object>();

/** A value that cannot be written or read. The message names the place: "at .page: it is a Promise". */
export class BadValue extends Error {
  override readonly name = "BadValue";
  readonly #why: string;
  #place = "";

  constructor(why: string, options?: { readonly cause?: unknown }) {
    super(why, options);
    this.#why = why;
  }

  /** Adds the step that leads to the value. Callers add theirs while the stack unwinds. */
  under(step: string): this {
    this.#place = step + this.#place;
    if (this.#place.length > 200) this.#place = `${this.#place.slice(0, 200)}…`;
    this.message = `at ${this.#place}: ${this.#why}`;
    return this;
  }
}

/** Says that only a task's schema could tell whether this value may arrive in another form. */
export class ChangedValue extends BadValue {}

/** Whether V8 or Node refused to make a string, because it would have more than 512 MiB. */
export function isTooLong(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if ("code" in error && error.code === "ERR_STRING_TOO_LONG") return true;
  return error.message === "Invalid string length";
}

/**
 * The deepest value that is serialized. The call stack holds far fewer levels, and V8 aborts the process if it compiles
 * a regular expression while that is nearly full. So no walk over a value may count on catching a stack overflow: it
 * either keeps a stack of its own, or stops after a few hundred levels.
 *
 * It repeats the listed limit, because importing the table would add a name to users' bundles.
 */
export const valueDepthMax = 10_000;

export function tooDeep(): BadValue {
  return new BadValue(`it is nested deeper than ${valueDepthMax} levels`);
}

/** The step to a field or an element, as a program writes it. */
export function stepTo(key: string | number): string {
  const isWord = typeof key === "string" && /^[A-Za-z_$][\w$]*$/.test(key);
  return isWord ? `.${key}` : `[${JSON.stringify(key)}]`;
}

/** Whether JSON text may contain tags. A search that begins with a rare character is the fastest. */
export function mayHaveTags(json: string): boolean {
  return json.length > 10 && json.includes('$skein"');
}

/** The tag without the mode. */
export function fileTag({ hash, size, encoding, name }: FileRef) {
  return { $skein: "File", hash, size, encoding, name } as const;
}

/** The tag as JSON, with the mode. */
export function fileJson(file: FileRef): string {
  const json = JSON.stringify(fileTag(file));
  if (file.mode === undefined) return json;
  return json.replace('"encoding"', `"encoding":"mode ${file.mode.toString(8)}","encoding"`);
}

/** Parses JSON, and gives each File tag that was written with a mode the key `mode`. */
export function parseTags(json: string, parse: (json: string) => unknown = JSON.parse): unknown {
  // Inside a string, these quotes would be escaped.
  const written = /(\{"\$skein":"File","hash":"\w+","size":\d+,)"encoding":"mode ([0-7]{1,3})"/g;
  const withKey = (_: string, start: string, octal: string) =>
    `${start}"mode":${Number.parseInt(octal, 8)}`;
  return parse(json.replace(written, withKey));
}

/** Reads a File tag, which may omit `encoding` and `name`. It does not check the name. */
export function fileOf(tag: Readonly<Record<string, unknown>>): FileRef | undefined {
  const { $skein, hash, size, encoding = "bytes", name = hash, mode, ...others } = tag;
  if ($skein !== "File" || Object.keys(others).length > 0) return undefined;
  if (typeof hash !== "string" || !hashPattern.test(hash)) return undefined;
  if (typeof size !== "number" || !Number.isSafeInteger(size) || size < 0) return undefined;
  if (encoding !== "bytes" && encoding !== "tar" && encoding !== "json") return undefined;
  if (typeof name !== "string") return undefined;
  // No mode makes a file setuid, or writable for others.
  return { hash, size, encoding, name, ...(typeof mode === "number" && { mode: mode & 0o755 }) };
}

/** Whether a name stays below the folder to which a program appends it. */
export function isFileName(name: string): boolean {
  return name !== "" && !name.includes("\0") && !/^\/|(?:^|\/)\.\.(?:\/|$)/.test(name);
}
