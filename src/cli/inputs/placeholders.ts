// Placeholders in the command of `skein map`, modeled on GNU parallel:
//
//   {}     the input            {.}    without its extension      {#}   its number, from 1
//   {/}    its file name        {/.}   the same, no extension     {//}  its folder
//   {name} {2}                  a column of --rows, by name or number; {name/} {2.} and so on work too
//
// A worker only substitutes fields of an input (`fill` in protocol/model.ts). The values are computed here,
// so that a retried task runs the same command even if a new job gives it another number.

import type { MapInputs } from "./inputs.ts";
import { usageError } from "../text/errors.ts";

export interface FilledCommand {
  readonly argv: readonly [string, ...string[]];
  /** Undefined if the command uses only `{}`, which workers of every version support. */
  readonly fill: "fields" | undefined;
  readonly items: AsyncIterable<unknown>;
  /** Names in braces that match no column. Empty unless the inputs are rows. */
  readonly unknown: readonly string[];
}

type Row = Readonly<Record<string, unknown>>;

const marks = /\{([^{}]*)\}/g;
/** Placeholder suffixes, longest first. */
const parts: readonly (readonly [end: string, of: (path: string) => string])[] = [
  ["/.", (path) => withoutExtension(baseName(path))],
  ["//", folderOf],
  ["/", baseName],
  [".", withoutExtension],
  ["", (path) => path],
];

/** Prepares the command and its inputs. The first input determines which columns exist. */
export async function fillCommand(
  argv: readonly [string, ...string[]],
  inputs: MapInputs["items"],
): Promise<FilledCommand> {
  const items = iterate(inputs);
  const first = await items.next();
  const all = again(first, items);
  const row = isRow(first.value) ? first.value : undefined;
  const asked = [
    ...new Set(argv.flatMap((word) => [...word.matchAll(marks)].map(([, at]) => at ?? ""))),
  ];
  const known = asked.filter((mark) => mark === "#" || mark === "" || valueOf(first.value, mark));
  const isName = (mark: string) => /^[\p{L}_][\p{L}\p{N}_ -]*$/u.test(mark);
  const unknown = row ? asked.filter((mark) => !known.includes(mark) && isName(mark)) : [];
  if (known.every((mark) => mark === "")) {
    const whole = known.length > 0 ? argv : ([...argv, "{}"] as const);
    return { argv: whole, fill: undefined, items: all, unknown };
  }
  return { argv, fill: "fields", items: filled(all, known), unknown };
}

async function* filled(
  items: AsyncIterable<unknown>,
  known: readonly string[],
): AsyncGenerator<unknown> {
  let number = 0;
  for await (const item of items) {
    number++;
    const fields = known.map((mark) => {
      if (mark === "#") return [mark, number];
      const value = mark === "" ? { text: textOf(item) } : valueOf(item, mark);
      if (value) return [mark, value.text];
      throw usageError(`Input ${number} has no "${mark}", which the command asks for.`);
    });
    yield { ...(isRow(item) ? item : {}), ...Object.fromEntries(fields) };
  }
}

/** Returns the value of `{mark}` for an input, or undefined if the input has no such column. */
function valueOf(item: unknown, mark: string): { readonly text: string } | undefined {
  for (const [end, of] of parts) {
    if (!mark.endsWith(end)) continue;
    const name = mark.slice(0, mark.length - end.length);
    const found = columnOf(item, name);
    if (found) return { text: of(textOf(found.value)) };
  }
  return undefined;
}

function columnOf(item: unknown, name: string): { readonly value: unknown } | undefined {
  // An input that is not a row counts as column 1.
  if (name === "" || (!isRow(item) && !Array.isArray(item) && name === "1")) return { value: item };
  if (typeof item !== "object" || item === null) return undefined;
  if (!Array.isArray(item) && Object.hasOwn(item, name)) return { value: (item as Row)[name] };
  const values = Object.values(item);
  const at = /^[1-9]\d*$/.test(name) ? Number(name) - 1 : values.length;
  return at < values.length ? { value: values[at] } : undefined;
}

function isRow(item: unknown): item is Row {
  return typeof item === "object" && item !== null && !Array.isArray(item);
}

function textOf(value: unknown): string {
  if (value === null) return "";
  return typeof value === "string" ? value : JSON.stringify(value);
}

// ── paths ────────────────────────────────────────────────────────────────────────────────

function baseName(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

function folderOf(path: string): string {
  const at = path.lastIndexOf("/");
  return at < 0 ? "." : path.slice(0, at) || "/";
}

/** ".profile" is a name, not an extension. */
function withoutExtension(path: string): string {
  const name = baseName(path);
  const dot = name.lastIndexOf(".");
  return dot <= 0 ? path : path.slice(0, path.length - name.length + dot);
}

// ── items ────────────────────────────────────────────────────────────────────────────────

async function* iterate(items: MapInputs["items"]): AsyncGenerator<unknown, undefined> {
  yield* items;
  return undefined;
}

async function* again(
  first: IteratorResult<unknown>,
  rest: AsyncIterable<unknown>,
): AsyncGenerator<unknown> {
  if (first.done) return;
  yield first.value;
  yield* rest;
}
