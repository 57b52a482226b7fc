// What stands for an input in the command of `skein map`, as GNU parallel has it:
//
//   {}     the input            {.}    without its extension      {#}   its number, from 1
//   {/}    its file's name      {/.}   the same, without it       {//}  its folder
//   {name} {2}                  a column of --rows, by name or number; {name/} {2.} and so on work, too
//
// A worker only knows fields of an input (`fill` in protocol/model.ts). What a command asks for is worked out here, so
// that a task that is tried again, in this job or in a new one, runs the same command: numbers of tasks change then.

import type { Inputs } from "./inputs.ts";
import { usageError } from "./errors.ts";

export interface FilledCommand {
  readonly argv: readonly [string, ...string[]];
  /** Left out where `{}` is all that the command asks for: every worker knows that. */
  readonly fill: "fields" | undefined;
  readonly items: AsyncIterable<unknown>;
  /** Words in braces that name no column, though there are columns. */
  readonly unknown: readonly string[];
}

type Row = Readonly<Record<string, unknown>>;

const marks = /\{([^{}]*)\}/g;
/** Ends of marks, the longest first. */
const parts: readonly (readonly [end: string, of: (path: string) => string])[] = [
  ["/.", (path) => withoutExtension(baseName(path))],
  ["//", folderOf],
  ["/", baseName],
  [".", withoutExtension],
  ["", (path) => path],
];

/** Looks at the first input: of rows, it says which columns there are. */
export async function fillCommand(
  argv: readonly [string, ...string[]],
  inputs: Inputs["items"],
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

/** What `{mark}` is of an input; undefined when it has nothing of that name. */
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
  // Of an input that is no row, it is the only column.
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

// ── paths, wherever they lie ─────────────────────────────────────────────────────────────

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

async function* iterate(items: Inputs["items"]): AsyncGenerator<unknown, undefined> {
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
