// Task inputs are newline-terminated lines of JSON. A master splits them at newlines and reads only the fields
// that a task takes its keys from (K2). A line that starts with "@" is a reference, which the worker resolves before a slot sees it (see
// `ReferenceLine`).

import { fileOf, type FileRef } from "./data/values.ts";

declare const TextDecoder: new () => { decode(bytes: Uint8Array): string };

const newline = 10;
const at = 64;
const [quote, dollar, backslash, openBrace, closeBrace] = [34, 36, 92, 123, 125];

/** Returns count + 1 line offsets, the last of which is the end. Throws if the count is wrong. */
export function splitLines(
  bytes: Uint8Array,
  count: number,
  offsets: Uint32Array = new Uint32Array(count + 1),
): Uint32Array {
  let offset = 0;
  for (let i = 0; i < count; i++) {
    const end = bytes.indexOf(newline, offset);
    if (end < 0) throw new RangeError(`expected ${count} lines, but found ${i}`);
    offset = end + 1;
    offsets[i + 1] = offset;
  }
  if (offset !== bytes.length) throw new RangeError(`more than the ${count} expected lines`);
  return offsets;
}

export function isReferenceLine(line: Uint8Array): boolean {
  return line[0] === at;
}

/**
 * The JSON after "@". With `stored`, the input itself is a stored payload. Otherwise `value` is the input,
 * and the worker replaces each `{"$skein": n}` in it with the results that `refs[n]` refers to.
 *
 * A master does not read a stored input, so `files` repeats the input's File tags, with at least their hashes and sizes.
 */
export type ReferenceLine =
  | {
      readonly stored: { readonly hash: string; readonly size: number };
      readonly files?: readonly ({ readonly $skein: "File" } & Pick<FileRef, "hash" | "size">)[];
    }
  | { readonly value: unknown; readonly refs: readonly OutputRef[] };

/** Refers to another job's results: one task's, or all of them as an array in task order. */
export interface OutputRef {
  readonly job: string;
  readonly task?: number;
}

const noFiles: readonly FileRef[] = [];

/**
 * Finds the files in a value, a line or many lines, once for each hash. It parses only the File tags, and
 * bytes without a "$" cost one search. The payload of a `stored` line is not a file, but those it lists are.
 */
export function filesIn(bytes: Uint8Array): readonly FileRef[] {
  let files: Map<string, FileRef> | undefined;
  for (let i = bytes.indexOf(dollar); i >= 0; i = nextDollar(bytes, i + 1)) {
    // Inside a string these quotes would be escaped, so a match is a key and its value.
    if (bytes[i - 1] !== quote) continue;
    const from = skip(bytes, skip(bytes, skip(bytes, i, '$skein"'), ":"), '"File"');
    const file = from > 0 && isFirstKey(bytes, i - 1) ? fileFrom(bytes, from) : undefined;
    if (file && !files?.has(file.hash)) (files ??= new Map()).set(file.hash, file);
  }
  return files ? [...files.values()] : noFiles;
}

/** Finds the next "$". In text with many of them, a loop is faster than one native search for each. */
function nextDollar(bytes: Uint8Array, from: number): number {
  const end = Math.min(from + 32, bytes.length);
  for (let i = from; i < end; i++) if (bytes[i] === dollar) return i;
  return bytes.indexOf(dollar, end);
}

/** Returns the offset after any blanks and `text`, or -1 if the bytes there do not match. */
function skip(bytes: Uint8Array, from: number, text: string): number {
  let i = from;
  while (isBlank(bytes[i])) i++;
  for (let n = 0; n < text.length; n++) if (bytes[i++] !== text.charCodeAt(n)) return -1;
  return i;
}

function isFirstKey(bytes: Uint8Array, start: number): boolean {
  let i = start - 1;
  while (isBlank(bytes[i])) i--;
  return bytes[i] === openBrace;
}

function isBlank(byte: number | undefined): boolean {
  return byte !== undefined && byte <= 32;
}

/** Parses the rest of a File tag. It stops at the next tag, so broken lines take linear time. */
function fileFrom(bytes: Uint8Array, from: number): FileRef | undefined {
  let inString = false;
  let end = from;
  for (; inString || bytes[end] !== closeBrace; end++) {
    const byte = bytes[end];
    if (byte === undefined || (!inString && byte === dollar)) return undefined;
    if (!inString && byte === openBrace) return undefined;
    if (byte === quote) inString = !inString;
    else if (inString && byte === backslash) end++;
  }
  try {
    const rest = new TextDecoder().decode(bytes.subarray(from, end));
    // Text between braces can only be an object.
    return fileOf(JSON.parse(`{"$skein":"File"${rest}}`) as Record<string, unknown>);
  } catch {
    // The slot refuses a line that is not JSON.
    return undefined;
  }
}

/** Adds the hashes of the files in these lines. */
export function withFiles(payloads: readonly string[], lines: Uint8Array): readonly string[] {
  const files = filesIn(lines);
  if (files.length === 0) return payloads;
  return [...new Set([...payloads, ...files.map(({ hash }) => hash)])];
}
