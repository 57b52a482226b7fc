// Reads the inputs of `skein map`. --input takes a range, a file, a pipe, stdin or a path pattern. --rows takes a
// table.

import { statSync } from "node:fs";
import { stat } from "node:fs/promises";
import { homedir } from "node:os";
import { resolve } from "node:path";
import { readOnce } from "../../lib/files/read-once.ts";
import { withSlashes } from "../../lib/platform/paths.ts";
import { plural } from "../../text/format.ts";
import type { Io } from "../process/io.ts";
import { usageError } from "../text/errors.ts";
import { decoded, type TextSource } from "./decoded.ts";
import { asArgument, InputFile, nameAmong } from "./input-file.ts";
import { jsonValues } from "./json-values.ts";
import { parseDecimalRange, parseRange } from "./range.ts";
import { rowsOf } from "./rows.ts";
import type { LayoutOptions } from "./table-layout.ts";

export interface MapInputs {
  readonly items: Iterable<unknown> | AsyncIterable<unknown>;
  /** The number of items, if known in advance. */
  readonly size: number | undefined;
  /** The files among the items that must be sent. */
  readonly files?: readonly InputFile[];
  /** Whether the items have further files, which --in names with placeholders. */
  readonly hasOwnFiles?: boolean;
  /** Whether the items include lines of a pipe, whose writer may never finish. */
  readonly isLive?: boolean;
}

interface ReadOptions {
  readonly stdin: Io["stdin"];
  readonly cwd: string;
  readonly encoding?: string | undefined;
  /** A command gets numbers as they are written, and the lines of a pipe as plain text. */
  readonly isCommand: boolean;
  /** Tells the user what was skipped or changed. */
  readonly say: (notice: string) => void;
}

export interface InputOptions extends ReadOptions {
  /** Read lines as plain text instead of JSON. */
  readonly text: boolean;
  /** Items end with a NUL byte, as `find -print0` writes them. */
  readonly null?: boolean | undefined;
  /** A file or folder becomes an `InputFile` instead of its path. */
  readonly sends?: boolean;
  /** If set, paths are spelled and ordered as by a bash with these variables. */
  readonly bashEnv?: NodeJS.ProcessEnv | undefined;
  /** Whether the inputs are for a line of --bash. */
  readonly isBash?: boolean;
}

export interface RowOptions extends ReadOptions, Omit<LayoutOptions, "name"> {}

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
  const { separator, header, isCommand, named } = options;
  const parts: MapInputs[] = [];
  for (const name of files) {
    const found = await find(name, "--rows", options);
    if (!found || found.kind === "folder") {
      throw usageError(`--rows: there is no file "${name}".`, "Check the path.");
    }
    const rows = rowsOf(found.source, { separator, header, isCommand, named });
    parts.push({ items: refusedIfEmpty(rows, found.source, "rows"), size: undefined });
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
    files: parts.flatMap(({ files = [] }) => files),
    isLive: parts.some(({ isLive }) => isLive),
    size: known ? sizes.reduce<number>((sum, size) => sum + (size ?? 0), 0) : undefined,
  };
}

async function readOne(word: string, options: InputOptions): Promise<MapInputs> {
  const { isCommand, text } = options;
  const found = await find(word, "--input", options);
  // Without braces, "a..b" is more likely a mistyped name than a range of letters.
  const [, inBraces, bare] = /^\{(.*)\}$|^([-\d.]+)$/.exec(word) ?? [];
  const ends = inBraces ?? bare ?? "";
  if (!found) {
    const range = parseRange(ends, isCommand) ?? parseDecimalRange(ends, isCommand, "--input");
    return range ?? (await matching(word, options));
  }
  if (/\.(ndjson|jsonl)$/i.test(word)) return linesOf(found, { ...options, null: false });
  // The path of a pipe would be of no use to a task.
  if (found.kind === "pipe") return linesOf(found, { ...options, text: text || isCommand });
  if (text) return linesOf(found, options);
  mentionPlainFile(word, options);
  const paths = [options.bashEnv ? asArgument(word) : resolve(options.cwd, word)];
  return options.sends ? toSend(paths, [options.cwd]) : { items: paths, size: 1 };
}

function toSend(paths: readonly string[], bases: readonly string[]): MapInputs {
  const files = paths.map(
    (path) => new InputFile(path, nameAmong(bases, path), statSync(path).isDirectory()),
  );
  return { items: files, size: files.length, files };
}

interface InputSource {
  readonly kind: "file" | "folder" | "pipe";
  readonly source: TextSource;
}

/** Files are opened lazily and in order, because one program may write to several named pipes in sequence. */
async function find(
  word: string,
  flag: string,
  options: ReadOptions,
): Promise<InputSource | undefined> {
  const { stdin, cwd, encoding, say } = options;
  if (word === "-" || word === "/dev/stdin") {
    if (!stdin.isTTY)
      return { kind: "pipe", source: { name: "stdin", bytes: stdin, encoding, say } };
    throw usageError(`${flag} - reads stdin, but stdin is a terminal.`, "Pipe something into it.");
  }
  // A range or a pattern takes precedence over a file of the same name, such as a stray file named "*.png".
  if (flag === "--input" && /^-?\d+\.\.[-\d.]+$|\*/.test(word)) return undefined;
  const path = resolve(cwd, word);
  const stats = await stat(path).catch(() => undefined);
  if (!stats) return undefined;
  const isPipe = stats.isFIFO() || /^\/(dev|proc\/self)\/fd\/\d+$/.test(path);
  const kind = stats.isDirectory() ? "folder" : isPipe ? "pipe" : "file";
  return { kind, source: { name: word, bytes: readOnce(path, stats), encoding, say } };
}

async function matching(
  word: string,
  { cwd, sends, say, bashEnv, isBash }: InputOptions,
): Promise<MapInputs> {
  if (!/[*?[{]/.test(word)) {
    throw usageError(
      `--input: there is no file "${word}", and it is not a range.`,
      "Specify 1..1000, a .ndjson file, a quoted pattern such as 'photos/*.jpg', or - for stdin.",
    );
  }
  const { fixedPart, glob } = await import("./glob.ts");
  // The quotes around a pattern also keep the shell from expanding "~".
  const [pattern, from] = withSlashes(word).startsWith("~/")
    ? [word.slice(2), homedir()]
    : [word, cwd];
  const paths = bashEnv
    ? await (await import("./bash-paths.ts")).bashPaths(word, cwd, bashEnv, say)
    : await glob(pattern, from, say);
  if (bashEnv && !isBash) checkNoneAdded(word, cwd, paths, await glob(pattern, from, () => {}));
  if (paths.length > 0 && sends)
    return toSend(paths, [cwd, (await fixedPart(pattern, from)).folder]);
  if (paths.length > 0) return { items: paths, size: paths.length };
  throw usageError(
    `--input: no ${withSlashes(word).endsWith("/") ? "directory" : "file"} matches "${word}".`,
    'Check the pattern and the current directory. A pattern that ends with "/" selects directories.',
  );
}

/**
 * A pattern selects each existing file once, whereas bash also gives directories, missing names and repeats. A command
 * after `--` has no shell, so either may be meant, and a wrong guess would make `rm -r {}` delete too much.
 */
function checkNoneAdded(
  word: string,
  cwd: string,
  ofBash: readonly string[],
  selected: readonly string[],
): void {
  const unmatched = new Set(selected);
  const added = ofBash.find((path) => !unmatched.delete(resolve(cwd, path)));
  if (added === undefined) return;
  throw usageError(
    `--input "${word}" is ambiguous with --here, because only a shell would add "${added}" to its inputs.`,
    "To include directories and all else that bash gives, use --bash instead of --. Otherwise narrow the pattern, or use --cwd . instead of --here.",
  );
}

function linesOf({ source, kind }: InputSource, options: InputOptions): MapInputs {
  const { name, say } = source;
  const hint = "Write one JSON value per line, or add --text to read lines as plain text.";
  const reading = { name, say, isCommand: options.isCommand };
  const items =
    options.text || options.null
      ? textLines(source, options.null ? "\0" : "\n")
      : jsonValues(decoded(source, "any"), reading, hint);
  const isLive = kind === "pipe";
  return { items: refusedIfEmpty(items, source, "lines"), size: undefined, isLive };
}

/** A program that fails at the head of a pipe leaves an empty list, and the shell reports only the exit code of Skein. */
async function* refusedIfEmpty(items: AsyncIterable<unknown>, source: TextSource, what: string) {
  let isEmpty = true;
  for await (const item of items) {
    isEmpty = false;
    yield item;
  }
  if (!isEmpty) return;
  const hint = "Check the program that wrote it. If an empty list is normal, test for that first.";
  throw usageError(`${source.name} has no ${what}.`, hint);
}

async function* textLines(source: TextSource, end: "\n" | "\0"): AsyncGenerator<string> {
  let hasLineFeed = false;
  for await (const block of decoded(source, end)) {
    // Only the last block can lack a line end.
    hasLineFeed ||= block.includes("\n");
    if (end === "\n" && !hasLineFeed && block.trim().includes("\r")) {
      const found = `${source.name} has ${plural(block.split("\r").length - 1, "CR")} and no LF`;
      throw usageError(`${found}.`, "Convert its line ends with tr '\\r' '\\n'.");
    }
    for (const line of block.split(end)) {
      // A file name can contain anything except NUL, so nothing is trimmed.
      if (end === "\0" && line !== "") yield line;
      if (end === "\n" && line.trim() !== "") yield line.endsWith("\r") ? line.slice(0, -1) : line;
    }
  }
}

/** The user may have meant the contents of the file. */
function mentionPlainFile(word: string, { isCommand, say, sends }: InputOptions): void {
  const isTable = /\.(csv|tsv|tab|json)$/i.test(word);
  // Commands usually take files, so warn only if this one looks like a table or a list.
  if (isCommand && !isTable && !/\.(txt|li?st)$/i.test(word)) return;
  const how = isTable ? `To read its rows: --rows ${word}` : "To read its lines, add --text.";
  say(`1 input: the ${sends ? "file" : "path of"} ${word}. ${how}`);
}

async function* joined(parts: readonly MapInputs[]): AsyncGenerator<unknown> {
  for (const { items } of parts) yield* items;
}
