// Placeholders in the command of `skein map`, modeled on GNU parallel:
//
//   {}     the input            {.}    without its extension      {#}   its number, from 1
//   {/}    its file name        {/.}   the same, no extension     {//}  its folder
//   {name} {2}                  a column of --rows or --grid, by name or number; {name/} {2.} and so on work too
//   {out}  the output folder, with --out or --send
//
// braces.ts distinguishes them from the braces of other languages.
//
// A worker only substitutes fields of an input (`fill` in protocol/model.ts). The values are computed here,
// so that a retried task runs the same command even if a new job gives it another number.

import { outMark } from "../../protocol/data/kept-files.ts";
import { withSlashes } from "../../lib/platform/paths.ts";
import { columnsKey, crossedInputKey, sentFileKey } from "../../values/command-input.ts";
import { JsonNumber, stringifyExact } from "../../text/exact-json.ts";
import { usageError } from "../text/errors.ts";
import { bashCommand } from "./bash-command.ts";
import {
  checkBashValue,
  checkNestedValue,
  checkShellScripts,
  nestedPlaceholders,
} from "./bash-values.ts";
import {
  checkUnambiguous,
  columnNamed,
  marksIn,
  noColumn,
  placeholdersIn,
  withoutPart,
} from "./braces.ts";
import { asArgument, InputFile } from "./input-file.ts";
import { type FilledInput, ownFilesOf, type OwnPath, type PlaceholderValue } from "./own-files.ts";

export interface FilledCommand {
  readonly argv: readonly [string, ...string[]];
  /** Undefined if the command uses only `{}`, which workers of every version support. */
  readonly fill: "fields" | undefined;
  readonly items: AsyncIterable<unknown>;
  /** What the user should know about the placeholders. */
  readonly notices: readonly string[];
}

export interface FillOptions {
  /** Whether the inputs come from --rows or --grid. */
  readonly hasColumns?: boolean;
  readonly hasOut?: boolean;
  /** With --here or --cwd, only the worker knows the path of {out}. */
  readonly hasOwnDirectory?: boolean;
  readonly hasFiles?: boolean;
  /** The placeholders to append to a command that has none. They include the names of a grid. */
  readonly appended?: readonly string[];
  /** The values of --in that have placeholders. */
  readonly ownPaths?: readonly OwnPath[];
  /** The marks that --literal declares to be text. */
  readonly literal?: readonly string[];
  readonly cwd?: string;
}

type Items = Iterable<unknown> | AsyncIterable<unknown>;
type Row = Readonly<Record<string, unknown>>;

/** $SKEIN_OUT, as a command sees it from its own working folder. */
export const outFolder = "../out";

/** In a script, ${out} is a variable. */
const outMarks = /(?<!\$)\{out\}/g;
/** An empty field, which keeps a worker from seeing the literal braces around it. Labels omit a name that ends with "/". */
const literalKey = "(literal)/";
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
  const { hasFiles = false, appended = [""], ownPaths = [], literal = [] } = options;
  const isLine = typeof typed === "string";
  const items = iterate(inputs);
  const words = [typed].flat();
  const { ahead, columns, used, unknown, usesOut } = await resolveMarks(words, items, options);
  const notices = warningsAbout(used, columns);
  const known = used.length > 0 ? used : appended;
  if (options.hasColumns && (isLine || used.length === 0)) checkColumnsNamed(known, ahead[0]);
  if (known.some((mark) => literal.includes(mark)))
    throw usageError("--literal leaves the command without its input.", "Write {1} for the input.");
  const out = options.hasOwnDirectory ? outMark : outFolder;
  const [program = "", ...args] = [
    ...(usesOut ? words.map((word) => word.replace(outMarks, out)) : words),
    ...(used.length > 0 ? [] : appended.map((mark) => `{${mark}}`)),
  ];
  const line = isLine ? joinedLine(program, args) : undefined;
  const plain = line === undefined ? ([program, ...args] as const) : bashCommand(line, known);
  if (line === undefined) checkShellScripts(plain, known);
  const hidden = literal.filter((mark) => valueOf(ahead[0], mark, columns) || mark === "");
  const argv = withLiterals(plain, hidden);
  const hasLiterals = argv.some((word, i) => word !== plain[i]);
  // A worker replaces any name that a row has, which must never happen in the script of --bash.
  const absent = isLine
    ? marksIn(argv.slice(2, 3))
    : hasCells(ahead[0])
      ? marksIn(argv).filter((mark) => unknown.includes(mark))
      : [];
  const rows = again(ahead, items);
  const all = absent.length > 0 ? checked(rows, absent) : rows;
  // A grid makes each input a row, so a worker that replaced {} by itself would insert the row as JSON.
  const isWhole = [...known, ...appended].every((mark) => mark === "");
  const isPlain = isWhole && !hasFiles && ownPaths.length === 0 && !hasLiterals;
  const command = { argv, notices };
  const watch = line === undefined ? undefined : bashWatch(line, known);
  if (isPlain) return { ...command, fill: undefined, items: watch ? watched(all, watch) : all };
  const filling = { ...options, known, columns, watch, hasLiterals };
  return { ...command, fill: "fields", items: filled(all, filling) };
}

/** Divides the braces into those that are filled in and those that stay, and refuses a placeholder that names nothing. */
async function resolveMarks(
  texts: readonly string[],
  items: AsyncIterator<unknown>,
  { hasOut = false, ownPaths = [], literal = [] }: FillOptions,
) {
  const isMeant = (mark: string) => !literal.includes(mark);
  const asked = marksIn(texts);
  const placeholders = placeholdersIn(texts).filter(isMeant);
  const ofFiles = marksIn(ownPaths.map(({ template }) => template));
  const { ahead, columns, lacking } = await readAhead(items, [...asked, ...ofFiles]);
  // A column "Print" or "Out" must not capture awk's {print} or {out}.
  const isColumn = (mark: string) =>
    (placeholders.includes(mark) && mark !== "out") ||
    /^(?:\d*|#)$/.test(withoutPart(mark)) ||
    [mark, withoutPart(mark)].some((name) => columns.includes(name));
  const used = asked.filter((mark) => isMeant(mark) && !lacking.includes(mark) && isColumn(mark));
  const unknown = asked.filter((mark) => !used.includes(mark));
  const usesOut =
    hasOut && unknown.includes("out") && isMeant("out") && texts.some((one) => one.match(outMarks));
  const missing =
    ofFiles.find((mark) => lacking.includes(mark)) ??
    placeholders.find((mark) => !used.includes(mark) && !(usesOut && mark === "out"));
  if (missing !== undefined) throw noColumn(missing, columnsShown(ahead[0], columns));
  checkUnambiguous(texts, used);
  return { ahead, columns, used, unknown, usesOut };
}

function columnsShown(first: unknown, columns: readonly string[]): readonly string[] {
  return Array.isArray(first) ? first.map((_, i) => String(i + 1)) : columns;
}

function withLiterals(argv: readonly [string, ...string[]], marks: readonly string[]) {
  const hide = (word: string) =>
    marks.reduce((text, mark) => text.split(`{${mark}}`).join(`{{${literalKey}}${mark}}`), word);
  const [program, ...args] = argv;
  return [hide(program), ...args.map(hide)] as const;
}

/** In GNU parallel, {} stands for all values. Here it would be the row as JSON, or would omit the values of a grid. */
function checkColumnsNamed(known: readonly string[], first: unknown): void {
  const isWhole = (mark: string) => parts.some(([end]) => end === mark);
  if (!hasCells(first) || !known.some(isWhole)) return;
  if (wholeOf(first) !== first && known.some((mark) => !isWhole(mark) && mark !== "#")) return;
  throw usageError(
    "The command must name the columns of --rows or --grid, because {} does not stand for all of them.",
    "Write each one, as in {1} {2}. For each row as JSON, write -- PROGRAM {}",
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
  return { ahead, columns: [...columns], lacking: unknown };
}

/** Braces that name no column stay as they are, as in `awk '{print}'`. That is wrong if a later row has it. */
async function* checked(items: AsyncIterable<unknown>, unknown: readonly string[]) {
  let number = 0;
  for await (const item of items) {
    number++;
    const late = unknown.find((mark) =>
      isRow(item) ? Object.hasOwn(item, mark) : Array.isArray(item) && valueOf(item, mark, []),
    );
    if (late === undefined) yield item;
    else
      throw usageError(
        `Input ${number} has the key "${late}", but earlier inputs do not.`,
        lackHint,
      );
  }
}

const lackHint = `Add that key to every row, for example with jq -c '{"KEY": null} + .'`;

function warningsAbout(known: readonly string[], columns: readonly string[]): string[] {
  const numbered = known
    .map((mark) => mark.replace(/[./]+$/, ""))
    .filter((name) => columns.includes(name) && (nthOf(columns, name) ?? name) !== name)
    .map((name) => `{${name}} is the column named "${name}", not column number ${name}.`);
  return [...new Set(numbered)];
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
  readonly hasLiterals: boolean;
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
      ...(filling.hasLiterals && { [literalKey]: "" }),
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

/** A task is labeled with its entire input, even if its command uses only a part (display/input-label.ts). */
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
  const key = Object.hasOwn(item, name)
    ? name
    : (nthOf(columns, name) ?? columnNamed(Object.keys(item), name));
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
