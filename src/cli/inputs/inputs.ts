// Reads the inputs of `skein map`. --input takes a range, a file, stdin or a path pattern. --rows takes a
// table.

import { stat } from "node:fs/promises";
import { resolve } from "node:path";
import { decoded, type TextSource } from "./decoded.ts";
import { usageError } from "../text/errors.ts";
import { glob, isPattern } from "./glob.ts";
import type { Io } from "../process/io.ts";
import { jsonLines } from "./json-lines.ts";
import { rowsOf } from "./rows.ts";

export interface MapInputs {
  readonly items: Iterable<unknown> | AsyncIterable<unknown>;
  /** The number of items, if known in advance. */
  readonly size: number | undefined;
}

export interface InputOptions {
  readonly stdin: Io["stdin"];
  readonly cwd: string;
  /** Read lines as plain text instead of JSON. */
  readonly text: boolean;
  /** Read stdin as plain text, regardless of `text`. */
  readonly textOnStdin?: boolean;
  /** Items end with a NUL byte, as `find -print0` writes them. */
  readonly null?: boolean | undefined;
  readonly encoding?: string | undefined;
  /** Called when a file's path becomes the input, since the user may have meant its contents. */
  readonly onPlainFile?: ((word: string) => void) | undefined;
}

export interface RowOptions {
  readonly stdin: Io["stdin"];
  readonly cwd: string;
  readonly encoding?: string | undefined;
  readonly separator?: string | undefined;
  readonly header: boolean;
}

const rangeMax = 10_000_000;

/** Concatenates the inputs of all --input values, in order. */
export async function readInputs(
  words: readonly string[],
  options: InputOptions,
): Promise<MapInputs> {
  const parts: MapInputs[] = [];
  for (const word of words) parts.push(await readOne(word, options));
  return allOf(parts);
}

/** The rows of all files that --rows names. */
export async function readRowFiles(
  files: readonly string[],
  options: RowOptions,
): Promise<MapInputs> {
  const { stdin, cwd, encoding, separator, header } = options;
  const parts: MapInputs[] = [];
  for (const name of files) {
    const file = name === "-" ? undefined : resolve(cwd, name);
    if (file === undefined) checkPiped(stdin, "--rows");
    else if (!(await stat(file).catch(() => undefined))?.isFile()) {
      throw usageError(`--rows: there is no file "${name}".`, "Check the path.");
    }
    const shown = file === undefined ? "stdin" : name;
    const source = { name: shown, file, stream: stdin, encoding };
    parts.push({ items: rowsOf(source, { separator, header }), size: undefined });
  }
  return allOf(parts);
}

export function allOf(parts: readonly MapInputs[]): MapInputs {
  const [only] = parts;
  if (only && parts.length === 1) return only;
  const sizes = parts.map(({ size }) => size);
  const known = sizes.every((size) => size !== undefined);
  return {
    items: joined(parts),
    size: known ? sizes.reduce<number>((sum, size) => sum + (size ?? 0), 0) : undefined,
  };
}

async function readOne(word: string, options: InputOptions): Promise<MapInputs> {
  const range = parseRange(word);
  if (range) return range;
  if (word === "-") {
    checkPiped(options.stdin, "--input");
    const text = options.text || options.textOnStdin === true;
    return linesOf({ name: "stdin", stream: options.stdin }, { ...options, text });
  }
  if (isPattern(word)) {
    const paths = await glob(word, options.cwd);
    if (paths.length > 0) return { items: paths, size: paths.length };
    throw usageError(
      `--input: no file matches "${word}".`,
      "Check the pattern and the current folder.",
    );
  }
  const file = resolve(options.cwd, word);
  const found = await stat(file).catch(() => undefined);
  if (!found) {
    throw usageError(
      `--input: there is no file "${word}", and it is not a range.`,
      "Give 1..1000, a .ndjson file, a quoted pattern such as 'photos/*.jpg', or - for stdin.",
    );
  }
  if (/\.(ndjson|jsonl)$/i.test(word)) {
    return linesOf({ name: word, file }, { ...options, null: false });
  }
  if (options.text) return linesOf({ name: word, file }, options);
  options.onPlainFile?.(word);
  return { items: [file], size: 1 };
}

function linesOf(source: TextSource, { text, null: zero, encoding }: InputOptions): MapInputs {
  const lines = decoded({ ...source, encoding });
  const end = zero ? "\0" : "\n";
  return { items: jsonLines(lines, source.name, { text, end }), size: undefined };
}

function checkPiped(stdin: Io["stdin"], flag: string): void {
  if (!stdin.isTTY) return;
  throw usageError(`${flag} - reads stdin, and stdin is a terminal.`, "Pipe something into it.");
}

function parseRange(word: string): MapInputs | undefined {
  const match = /^(-?\d+)\.\.(-?\d+)(?:\.\.(\d+))?$/.exec(word);
  if (!match) return undefined;
  const [first, last, step] = [Number(match[1]), Number(match[2]), Number(match[3] ?? 1)];
  if (![first, last].every(Number.isSafeInteger) || step < 1) {
    throw usageError(
      `--input: "${word}" is not a valid range.`,
      "Write it as 1..1000, or 0..100..5.",
    );
  }
  const size = Math.floor(Math.abs(last - first) / step) + 1;
  if (size > rangeMax) {
    throw usageError(`--input: ${word} has more than ${rangeMax} items.`, "Use several jobs.");
  }
  const sign = last < first ? -1 : 1;
  return { items: numbers(first, sign * step, size), size };
}

function* numbers(first: number, step: number, size: number): Generator<number> {
  for (let i = 0; i < size; i++) yield first + i * step;
}

async function* joined(parts: readonly MapInputs[]): AsyncGenerator<unknown> {
  for (const { items } of parts) yield* items;
}
