// Placeholders in the command of `skein map`, modeled on GNU parallel:
//
//   {}     the input            {.}    without its extension      {#}   its number, from 1
//   {/}    its file name        {/.}   the same, no extension     {//}  its folder
//   {name} {2}                  a column of --rows, by name or number; {name/} {2.} and so on work too
//   {out}  the output folder, with --out or --send
//
// A worker only substitutes fields of an input (`fill` in protocol/model.ts). The values are computed here,
// so that a retried task runs the same command even if a new job gives it another number.

import { withSlashes } from "../../lib/platform/paths.ts";
import { sentFileKey } from "../../protocol/data/command-input.ts";
import { JsonNumber, stringifyExact } from "../../protocol/data/exact-json.ts";
import { ambiguousPlaceholders } from "../../sdk/submit/ambiguous-placeholders.ts";
import { usageError } from "../text/errors.ts";
import { asArgument, InputFile } from "./input-file.ts";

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

/** Prepares the command and its inputs. The first inputs determine which columns exist, and their order. */
export async function fillCommand(
  typed: readonly [string, ...string[]],
  inputs: Items,
  { hasOut = false, hasFiles = false } = {},
): Promise<FilledCommand> {
  const items = iterate(inputs);
  const asked = [
    ...new Set(typed.flatMap((word) => [...word.matchAll(marks)].map(([, at]) => at ?? ""))),
  ];
  const { ahead, columns, unknown } = await readAhead(items, asked);
  const known = asked.filter((mark) => !unknown.includes(mark));
  const hasRows = isRow(ahead[0]);
  const rows = again(ahead, items);
  const all = hasRows && unknown.length > 0 ? checked(rows, unknown) : rows;
  const usesOut = hasOut && unknown.includes("out") && typed.some((word) => word.match(outMarks));
  const left = unknown.filter((mark) => !usesOut || mark !== "out");
  const notices = hasRows ? noticesOf(known, left, columns) : [];
  for (const { field, warning } of ambiguousPlaceholders(typed))
    if (known.includes(field)) notices.push(warning);
  const [program = "", ...args] = usesOut
    ? typed.map((word) => word.replace(outMarks, outFolder))
    : typed;
  if (known.length === 0) {
    args.push("{}");
    known.push("");
  }
  const command = { argv: [program, ...args] as const, notices, usesOut };
  if (!hasFiles && known.every((mark) => mark === ""))
    return { ...command, fill: undefined, items: all };
  return { ...command, fill: "fields", items: filled(all, known, columns) };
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
    const late = isRow(item) ? unknown.find((mark) => valueOf(item, mark, [])) : undefined;
    if (late === undefined) yield item;
    else
      throw usageError(
        `Input ${number} has the key "${late}", but earlier inputs do not.`,
        lackHint,
      );
  }
}

const lackHint = `Add that key to every row, for example with jq -c '{"KEY": null} + .'`;

function noticesOf(
  known: readonly string[],
  unknown: readonly string[],
  columns: readonly string[],
) {
  const isName = (mark: string) => /^[\p{L}\p{N}_][\p{L}\p{N}_ -]*[./]*$/u.test(mark);
  const names = unknown.filter(isName).map((mark) => `{${mark}}`);
  const left = `${names.join(", ")} is left unchanged: the rows have no column of that name.`;
  const doubtful = known
    .map((mark) => mark.replace(/[./]+$/, ""))
    .filter((name) => columns.includes(name) && (nthOf(columns, name) ?? name) !== name)
    .map((name) => `{${name}} is the column named "${name}", not column number ${name}.`);
  return [...(names.length > 0 ? [left] : []), ...new Set(doubtful)];
}

async function* filled(
  items: AsyncIterable<unknown>,
  known: readonly string[],
  columns: readonly string[],
): AsyncGenerator<unknown> {
  let number = 0;
  for await (const item of items) {
    number++;
    const order = orderOf(item, columns);
    const file = item instanceof InputFile ? item : undefined;
    // A worker links a very large folder, and tar, find and cp would stop at the link.
    const inside = file?.isFolder ? "/." : "";
    const fields = known.map((mark) => {
      if (mark === "#") return [mark, number];
      const value = mark === "" ? { text: textOf(item) + inside } : valueOf(item, mark, order);
      if (value) return [mark, value.text];
      const message = `Input ${number} has no "${mark}", which the command uses.`;
      throw usageError(message, isRow(item) ? lackHint : undefined);
    });
    yield {
      ...(isRow(item) ? item : {}),
      ...Object.fromEntries(fields),
      ...(file && { [sentFileKey]: file }),
    };
  }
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
): { readonly text: string } | undefined {
  for (const [end, of] of parts) {
    if (!mark.endsWith(end)) continue;
    const found = columnOf(item, mark.slice(0, mark.length - end.length), columns);
    if (found !== undefined) return { text: of(textOf(found)) };
  }
  return undefined;
}

function columnOf(item: unknown, name: string, columns: readonly string[]): unknown {
  if (name === "") return item;
  if (Array.isArray(item)) return nthOf(item, name);
  // An input that is not a row counts as column 1.
  if (!isRow(item)) return nthOf([item], name);
  const key = Object.hasOwn(item, name) ? name : nthOf(columns, name);
  return key !== undefined && Object.hasOwn(item, key) ? item[key] : undefined;
}

function nthOf<T>(list: readonly T[], name: string): T | undefined {
  return /^[1-9]\d*$/.test(name) ? list[Number(name) - 1] : undefined;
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

async function* iterate(items: Items): AsyncGenerator<unknown, undefined> {
  yield* items;
  return undefined;
}

async function* again(ahead: unknown[], rest: AsyncIterable<unknown>): AsyncGenerator<unknown> {
  yield* ahead.splice(0);
  yield* rest;
}
