// Describes a task's input as people know it: a file's path, a line, or the cells of a row or a grid point.
//
// `skein map` sends a row's cells together with the values of the command's placeholders, such as `{#}` and `{name/.}`.
// Those repeat the input, and are left out. So are fields with braces in their names, which hold the task's files.

import { sizeText } from "../text/format.ts";
import { visibleText } from "../text/visible-text.ts";
import { columnsKey, crossedInputKey, sentFileKey } from "../values/command-input.ts";
import { shownInput } from "../values/decode.ts";
import { JsonNumber, parseWith, stringifyExact } from "../text/exact-json.ts";

const labelCharsMax = 200;
/** A master labels a thousand inputs for one list, so a longer input is shown as its JSON. */
const parsedCharsMax = 8 * 1_024;

interface Cell {
  readonly name?: string;
  readonly text: string;
}

/**
 * One short line that is safe to show, such as `reads/a.bam` or `rate=0.1 seed=2`. A long one loses its middle, because
 * paths differ at the end. Returns undefined for a task without an input, and for one that is another job's result.
 *
 * @param json the input as it was submitted
 */
export function inputLabel(json: string): string | undefined {
  if (json.startsWith("@")) return storedLabel(json);
  const label = json.length > parsedCharsMax ? json : inputText(json);
  if (label === undefined) return undefined;
  if (label.length <= labelCharsMax) return visibleText(label);
  const half = labelCharsMax / 2;
  // A character that is cut in half is dropped.
  const start = label.slice(0, half).replace(/\p{Cs}$/u, "");
  const end = label.slice(1 - half).replace(/^\p{Cs}/u, "");
  return visibleText(`${start}…${end}`);
}

function storedLabel(line: string): string | undefined {
  const size = /^@\{"stored":\{[^{}]*"size":(\d+)/.exec(line)?.[1];
  return size && `(${sizeText(Number(size))}, stored separately)`;
}

/** Like `inputLabel`, but neither shortened nor escaped. */
export function inputText(json: string): string | undefined {
  const texts = cellsOf(json)?.map(({ name, text }) => (name ? `${name}=${text}` : text));
  return texts?.join(" ");
}

/** Like `inputText`, but without the names of cells, as GNU parallel's `--tag` prints it. */
export function inputTag(json: string): string | undefined {
  const texts = cellsOf(json)?.map(({ text }) => text);
  return texts?.join(" ");
}

function cellsOf(json: string): readonly Cell[] | undefined {
  if (json === "" || json === "null" || json.startsWith("@")) return undefined;
  let value: unknown;
  try {
    value = parseWith(shownInput(json), (digits) => new JsonNumber(digits));
  } catch {
    // The input of a command need not be JSON.
    return [{ text: json }];
  }
  if (Array.isArray(value)) return value.map((one) => ({ text: textOf(one) }));
  if (typeof value !== "object" || value === null || value instanceof JsonNumber)
    return [{ text: textOf(value) }];
  // A list of files comes from `--in`, and does not name the input.
  const pairs = Object.entries(value).filter(
    ([name, one]) => name !== sentFileKey || !Array.isArray(one),
  );
  const fields = new Map(pairs.map(([name, one]) => [name, textOf(one)]));
  const columns: unknown = Reflect.get(value, columnsKey);
  if (!Array.isArray(columns)) return cellsOfFields(fields);
  return columns
    .map(textOf)
    .filter((name) => name !== "")
    .map((name) => ({ name, text: fields.get(name) ?? "" }));
}

function cellsOfFields(fields: ReadonlyMap<string, string>): readonly Cell[] {
  const all = [...fields].map(([name, text]) => ({ name, text }));
  const own = all.filter(({ name }) => name !== "#" && !name.startsWith("{"));
  // `{name}` repeats the column "Name".
  const columns = own.filter(
    ({ name, text }, i) =>
      name !== "" &&
      !/[./]$/.test(name) &&
      own.findIndex((one) => one.text === text && one.name.toLowerCase() === name.toLowerCase()) ===
        i,
  );
  const named = columns.filter(({ name }) => !/^\d+$/.test(name));
  if (named.length > 0) {
    // `{2}` repeats a named column, but a column may also be named "2025".
    const input = fields.get(crossedInputKey);
    const first = input === undefined ? [] : [{ text: input }];
    const repeated = new Set([...first, ...named].map(({ text }) => text));
    const cells = columns.filter(({ name, text }) => !/^\d+$/.test(name) || !repeated.has(text));
    return [...first, ...cells];
  }
  const file = fields.get(sentFileKey);
  if (file !== undefined) return [{ text: file }];
  const whole = fields.get("");
  if (columns.length > 1 || (columns.length > 0 && whole === undefined))
    return columns.map(({ text }) => ({ text }));
  if (whole !== undefined) return [{ text: whole }];
  // Up to version 0.9.0, the CLI sent only the parts that the command used.
  return (own.length > 0 ? own : all).map(({ text }) => ({ text }));
}

function textOf(value: unknown): string {
  if (value === null) return "";
  return typeof value === "string" ? value : stringifyExact(value);
}
