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
// A tag replaces its value in place, so a result can be inserted into an input without parsing it (K2).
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
