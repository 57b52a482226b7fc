// Placeholders in the command of `skein map`, modeled on GNU parallel:
//
//   {}     the input            {.}    without its extension      {#}   its number, from 1
//   {/}    its file name        {/.}   the same, no extension     {//}  its folder
//   {name} {2}                  a column of --rows or --grid, by name or number; {name/} {2.} and so on work too
//   {out}  the output folder, with --out or --send
//
// A worker only substitutes fields of an input (`fill` in protocol/model.ts). The values are computed here,
// so that a retried task runs the same command even if a new job gives it another number.

import { withSlashes } from "../../lib/platform/paths.ts";
import { columnsKey, crossedInputKey, sentFileKey } from "../../protocol/data/command-input.ts";
import { JsonNumber, stringifyExact } from "../../protocol/data/exact-json.ts";
import { ambiguousPlaceholders } from "../../sdk/submit/ambiguous-placeholders.ts";
import { usageError } from "../text/errors.ts";
import { bashCommand } from "./bash-line.ts";
import {
  checkBashValue,
  checkNestedValue,
  checkShellScripts,
  nestedPlaceholders,
} from "./bash-values.ts";
import { unknownPlaceholders } from "./line-checks.ts";
import { asArgument, InputFile } from "./input-file.ts";
import { checkColumns, noColumn } from "./near-columns.ts";
import { type FilledInput, ownFilesOf, type OwnPath, type PlaceholderValue } from "./own-files.ts";

export interface FilledCommand {
  readonly argv: readonly [string, ...string[]];
  /** Undefined if the command uses only `{}`, which workers of every version support. */
  readonly fill: "fields" | undefined;
  readonly items: AsyncIterable<unknown>;
  /** What the user should know about the placeholders. */
  readonly notices: readonly string[];
  /** Whether {out} was replaced by `outFolder`. */
  readonly usesOut: boolean;
}

export interface FillOptions {
  /** Whether the inputs come from --rows or --grid. */
  readonly hasColumns?: boolean;
  readonly hasOut?: boolean;
  readonly hasFiles?: boolean;
  /** The placeholders to append to a command that has none. They include the names of a grid. */
  readonly appended?: readonly string[];
  /** The values of --in that have placeholders. */
  readonly ownPaths?: readonly OwnPath[];
  readonly cwd?: string;
}

type Items = Iterable<unknown> | AsyncIterable<unknown>;
type Row = Readonly<Record<string, unknown>>;

/** $SKEIN_OUT, as a command sees it from its own working folder. */
export const outFolder = "../out";

/** In a script, ${out} is a variable. */
const outMarks = /(?<!\$)\{out\}/g;
const marks = /\{([^{}]*)\}/g;
/** Placeholder suffixes, longest first. */
const parts: readonly (readonly [end: string, of: (path: string) => string])[] = [
  ["/.", (path) => withoutExtension(baseName(path))],
  ["//", folderOf],
  ["/", baseName],
  [".", withoutExtension],
  ["", (path) => path],
];

/** How much is read ahead to find a column that the first rows lack. */
const aheadChars = 4 * 2 ** 20;

/**
 * Prepares the command and its inputs. The first inputs determine which columns exist, and their order.
 *
 * @param typed a program and its arguments, or the line of --bash
 */
export async function fillCommand(
  typed: readonly [string, ...string[]] | string,
  inputs: Items,
  options: FillOptions = {},
): Promise<FilledCommand> {
  const { hasOut = false, hasFiles = false, appended = [""], ownPaths = [] } = options;
  const isLine = typeof typed === "string";
  const words = isLine ? [typed] : typed;
  const items = iterate(inputs);
  const asked = marksIn(words);
  const ofFiles = marksIn(ownPaths.map(({ template }) => template));
  const { ahead, columns, unknown } = await readAhead(items, [...asked, ...ofFiles]);
  const lacking = ofFiles.find((mark) => unknown.includes(mark));
  if (lacking !== undefined && ahead.length > 0) throw noColumn(lacking, columns);
  const used = asked.filter((mark) => !unknown.includes(mark));
  const usesOut = hasOut && unknown.includes("out") && words.some((word) => word.match(outMarks));
  const left = unknown.filter((mark) => !usesOut || mark !== "out");
  const hasRows = isRow(ahead[0]);
  const notices = hasRows ? checkColumns(words, { known: used, unknown: left, columns }) : [];
  notices.push(...doubtsAbout(words, used, columns));
  const known = used.length > 0 ? used : appended;
  if (isLine && options.hasColumns) checkColumnsNamed(known, ahead[0]);
  const [program = "", ...args] = [
    ...(usesOut ? words.map((word) => word.replace(outMarks, outFolder)) : words),
    ...(used.length > 0 ? [] : appended.map((mark) => `{${mark}}`)),
  ];
  const line = isLine ? joinedLine(program, args) : undefined;
  const hasInputs = ahead.length > 0;
  const argv =
    line === undefined ? ([program, ...args] as const) : lineCommand(line, known, hasInputs);
  if (line === undefined) checkShellScripts(argv, known);
  // A worker replaces any name that a row has, which must never happen in the script of --bash.
  const absent = isLine ? marksIn(argv.slice(2, 3)) : hasCells(ahead[0]) ? unknown : [];
  const rows = again(ahead, items);
  const all = absent.length > 0 ? checked(rows, absent) : rows;
  // A grid makes each input a row, so a worker that replaced {} by itself would insert the row as JSON.
  const isWhole = [...known, ...appended].every((mark) => mark === "");
  const isPlain = isWhole && !hasFiles && ownPaths.length === 0;
  const command = { argv, notices, usesOut };
  const watch = line === undefined ? undefined : bashWatch(line, known);
  if (isPlain) return { ...command, fill: undefined, items: watch ? watched(all, watch) : all };
  const filling = { ...options, known, columns, watch };
  return { ...command, fill: "fields", items: filled(all, filling) };
}

export function marksIn(words: readonly string[]): string[] {
  const found = words.flatMap((word) => [...word.matchAll(marks)]);
  return [...new Set(found.map(([, mark = ""]) => mark))];
}

/** In GNU parallel, {} stands for all values. Here it would be the row as JSON, or would omit the values of a grid. */
function checkColumnsNamed(known: readonly string[], first: unknown): void {
  const isWhole = (mark: string) => parts.some(([end]) => end === mark);
  if (!hasCells(first) || !known.some(isWhole)) return;
  if (wholeOf(first) !== first && known.some((mark) => !isWhole(mark) && mark !== "#")) return;
  throw usageError(
    "--bash: the line must name the columns of --rows or --grid, because {} does not stand for all of them.",
    "Write each one, as in {1} {2}. For each row as JSON, use --input FILE.ndjson.",
  );
}

function joinedLine(line: string, appended: readonly string[]): string {
  if (appended.length === 0) return line;
  // The value would be the name of a program.
  if (!/(?:^|(?<!\\)[;&|])\s*$/.test(line)) return [line.trimEnd(), ...appended].join(" ");
  throw usageError(
    "The line has no placeholder, and does not end with a command that could take the input.",
    "Write {} where the input belongs.",
  );
}

function lineCommand(line: string, known: readonly string[], hasInputs: boolean) {
  // Without inputs, any name could be a column, and nothing runs.
  const assumed = hasInputs ? [] : marksIn(unknownPlaceholders(line, known));
  return bashCommand(line, [...known, ...assumed]);
}

async function readAhead(items: AsyncIterator<unknown>, asked: readonly string[]) {
  const ahead: unknown[] = [];
  const columns = new Set<string>();
  let unknown = asked.filter((mark) => mark !== "#" && mark !== "");
  for (let chars = 0; chars < aheadChars;) {
    const { done, value: item } = await items.next();
    if (done) break;
    ahead.push(item);
    const keys = isRow(item) ? Object.keys(item) : [];
    for (const key of keys) columns.add(key);
    unknown = unknown.filter((mark) => !valueOf(item, mark, keys));
    if (unknown.length === 0 || !isRow(item)) break;
    chars += textOf(item).length;
  }
  return { ahead, columns: [...columns], unknown };
}

/** Braces that name no column stay as they are, as in `awk '{print}'`. That is wrong if a later row has it. */
async function* checked(items: AsyncIterable<unknown>, unknown: readonly string[]) {
  let number = 0;
  for await (const item of items) {
    number++;
    const late = hasCells(item) ? unknown.find((mark) => valueOf(item, mark, [])) : undefined;
    if (late === undefined) yield item;
    else
      throw usageError(
        `Input ${number} has the key "${late}", but earlier inputs do not.`,
        lackHint,
      );
  }
}

const lackHint = `Add that key to every row, for example with jq -c '{"KEY": null} + .'`;

function doubtsAbout(
  words: readonly string[],
  known: readonly string[],
  columns: readonly string[],
): string[] {
  const numbered = known
    .map((mark) => mark.replace(/[./]+$/, ""))
    .filter((name) => columns.includes(name) && (nthOf(columns, name) ?? name) !== name)
    .map((name) => `{${name}} is the column named "${name}", not column number ${name}.`);
  const ambiguous = ambiguousPlaceholders(words).filter(({ field }) => known.includes(field));
  return [...new Set(numbered), ...ambiguous.map(({ warning }) => warning)];
}

type ScriptWatch = (input: number, textAt: (mark: string) => string) => void;

/** Refuses a value that bash could run, or that would change the script of an inner shell. */
function bashWatch(line: string, known: readonly string[]): ScriptWatch {
  const nested = nestedPlaceholders(line, known);
  return (input, textAt) => {
    for (const mark of known) checkBashValue(mark, textAt(mark), input);
    for (const mark of nested) checkNestedValue(mark, textAt(mark), input);
  };
}

async function* watched(items: AsyncIterable<unknown>, watch: ScriptWatch) {
  let number = 0;
  for await (const item of items) {
    watch(++number, () => textOf(item));
    yield item;
  }
}

interface Filling extends FillOptions {
  readonly known: readonly string[];
  readonly columns: readonly string[];
  readonly watch: ScriptWatch | undefined;
}

async function* filled(items: AsyncIterable<unknown>, filling: Filling): AsyncGenerator<unknown> {
  const { known, columns, watch, ownPaths = [], cwd = process.cwd() } = filling;
  let number = 0;
  for await (const item of items) {
    const input = filledInput(item, ++number, columns);
    const own = ownPaths.length > 0 ? ownFilesOf(ownPaths, input, cwd) : undefined;
    const textAt = (mark: string) => {
      const { text, part } = input.valueOf(mark);
      const value = own?.moved.get(text) ?? text;
      // The folder of "d/e/" is "d", as in GNU parallel.
      return part(part === folderOf ? value.replace(/(?<=.)\/+$/, "") : value);
    };
    watch?.(number, textAt);
    const sent = own ? own.files : input.file;
    yield {
      ...knownBy(item, own !== undefined),
      ...Object.fromEntries(known.map((mark) => [mark, mark === "#" ? number : textAt(mark)])),
      ...(sent && { [sentFileKey]: sent }),
    };
  }
}

function filledInput(item: unknown, number: number, columns: readonly string[]): FilledInput {
  const order = orderOf(item, columns);
  const whole = wholeOf(item);
  return {
    number,
    file: whole instanceof InputFile ? whole : undefined,
    valueOf(mark) {
      const value = valueOf(mark === "#" ? number : item, mark === "#" ? "" : mark, order);
      if (value) return value;
      const message = `Input ${number} has no "${mark}", which the command uses.`;
      throw usageError(message, isRow(item) ? lackHint : undefined);
    },
  };
}

/** A task is known by its entire input, even if its command uses only a part (protocol/data/input-label.ts). */
function knownBy(item: unknown, hasOwnFiles: boolean): Row {
  if (Array.isArray(item)) return Object.fromEntries(item.map((cell, i) => [i + 1, cell]));
  if (!isRow(item)) return item instanceof InputFile && !hasOwnFiles ? {} : { "": textOf(item) };
  const whole = wholeOf(item);
  const columns = Object.keys(item);
  return {
    ...item,
    ...(whole !== item && { [crossedInputKey]: textOf(whole) }),
    ...(columns.some((name) => /^\d+$/.test(name)) && { [columnsKey]: columns }),
  };
}

/** What `{}` stands for. */
function wholeOf(item: unknown): unknown {
  return isRow(item) && Object.hasOwn(item, crossedInputKey) ? item[crossedInputKey] : item;
}

/** Rows of JSON may list their keys in any order, or lack some. A table with other names has its own order. */
function orderOf(item: unknown, columns: readonly string[]): readonly string[] {
  const keys = isRow(item) ? Object.keys(item) : [];
  return keys.every((key) => columns.includes(key)) ? columns : keys;
}

/** Returns the value of `{mark}` for an input, or undefined if the input has no such column. */
function valueOf(
  item: unknown,
  mark: string,
  columns: readonly string[],
): PlaceholderValue | undefined {
  for (const [end, of] of parts) {
    if (!mark.endsWith(end)) continue;
    const found = columnOf(item, mark.slice(0, mark.length - end.length), columns);
    if (found === undefined) continue;
    const file = found instanceof InputFile ? found : undefined;
    // A worker links a very large folder, and tar, find and cp would stop at the link.
    const part = file?.isFolder && mark === "" ? (path: string) => `${path}/.` : of;
    return { text: textOf(found), file, part };
  }
  return undefined;
}

function columnOf(item: unknown, name: string, columns: readonly string[]): unknown {
  if (name === "") return wholeOf(item);
  if (Array.isArray(item)) return nthOf(item, name);
  // An input that is not a row counts as column 1.
  if (!isRow(item)) return nthOf([item], name);
  const key = Object.hasOwn(item, name) ? name : nthOf(columns, name);
  return key !== undefined && Object.hasOwn(item, key) ? item[key] : undefined;
}

function nthOf<T>(list: readonly T[], name: string): T | undefined {
  return /^[1-9]\d*$/.test(name) ? list[Number(name) - 1] : undefined;
}

function hasCells(item: unknown): boolean {
  return isRow(item) || Array.isArray(item);
}

export function isRow(item: unknown): item is Row {
  if (typeof item !== "object" || item === null) return false;
  return !Array.isArray(item) && !(item instanceof JsonNumber) && !(item instanceof InputFile);
}

function textOf(value: unknown): string {
  if (value === null) return "";
  if (value instanceof InputFile) return asArgument(value.name);
  return typeof value === "string" ? value : stringifyExact(value);
}

// ── paths ────────────────────────────────────────────────────────────────────────────────

function baseName(path: string): string {
  return path.slice(withSlashes(path).lastIndexOf("/") + 1);
}

function folderOf(path: string): string {
  const at = withSlashes(path).lastIndexOf("/");
  return at < 0 ? "." : path.slice(0, at) || "/";
}

/** ".profile" is a name, not an extension. */
function withoutExtension(path: string): string {
  const name = baseName(path);
  const dot = name.lastIndexOf(".");
  return dot <= 0 ? path : path.slice(0, path.length - name.length + dot);
}

// ── items ────────────────────────────────────────────────────────────────────────────────

export async function* iterate(items: Items): AsyncGenerator<unknown, undefined> {
  yield* items;
  return undefined;
}

export async function* again(
  ahead: unknown[],
  rest: AsyncIterable<unknown>,
): AsyncGenerator<unknown> {
  yield* ahead.splice(0);
  yield* rest;
}
