// Reads tables delimited by commas, semicolons, tabs or pipes. csv-parse handles quotes and line endings.
// This file detects the separator and checks each row against the header.

import { pipeline, Readable } from "node:stream";
import type { Options } from "csv-parse";
import { plural } from "../text/format.ts";
import { usageError } from "../text/errors.ts";

export interface TableOptions {
  readonly name: string;
  readonly separator?: string | undefined;
  /** Without a header, each row is an array of cells. */
  readonly header: boolean;
}

const separators: Readonly<Record<string, string>> = {
  ",": "comma",
  ";": "semicolon",
  "\t": "tab",
  "|": "pipe",
};
const headRows = 50;
/** A separator that does not occur in text, so that each line is one cell. */
const noSeparator = "\u001f";

const lenient = {
  bom: true,
  // Spaces around a cell are dropped unless they are quoted.
  trim: true,
  // A file written by several programs can mix line endings.
  record_delimiter: ["\r\n", "\n", "\r"],
  relax_quotes: true,
  relax_column_count: true,
  skip_empty_lines: true,
  skip_records_with_empty_values: true,
} as const satisfies Options;

interface Line {
  readonly record: readonly string[];
  readonly info: { readonly lines: number };
}

/** Yields rows as objects of strings, keyed by the header. The text is `head` followed by `rest`. */
export async function* tableRows(
  head: string,
  rest: AsyncIterable<string>,
  options: TableOptions,
): AsyncGenerator<unknown> {
  const { parse } = await import("csv-parse");
  // Excel declares the separator in a "sep=" line.
  const said = /^\ufeff?"?sep=(.)"?\r?\n/i.exec(head);
  const text = said ? head.slice(said[0].length) : head;
  const delimiter = options.separator ?? said?.[1] ?? (await separatorOf(text, options.name));
  const parser = parse({ ...lenient, delimiter, info: true });
  // Errors surface in the loop that reads the rows.
  pipeline(Readable.from(joined(text, rest)), parser, () => {});
  let names: readonly string[] | undefined;
  try {
    for await (const { record, info } of parser as AsyncIterable<Line>) {
      if (!options.header) yield record;
      else if (names) yield row(names, record, `Line ${info.lines} of ${options.name}`);
      else names = checkNames(record, options.name);
    }
  } catch (cause) {
    if (!(cause instanceof Error && "code" in cause && String(cause.code).startsWith("CSV_"))) {
      throw cause;
    }
    throw usageError(`${options.name}: ${cause.message}.`, "Check the quotes in that line.");
  }
}

export async function* joined(head: string, rest: AsyncIterable<string>): AsyncGenerator<string> {
  yield head;
  yield* rest;
}

/** Picks the separator that gives the most rows an equal cell count. On a tie, more cells win. */
async function separatorOf(head: string, name: string): Promise<string> {
  const { parse } = await import("csv-parse/sync");
  const tried = Object.keys(separators).map((delimiter) => {
    const widths: number[] = [];
    const on_record = (record: string[]) => void widths.push(record.length);
    try {
      parse(head, { ...lenient, delimiter, to: headRows, on_record });
    } catch {
      // The head may end inside quotes. The rows before that still count.
    }
    const width = mostCommon(widths);
    const fitting = widths.filter((one) => one === width).length / Math.max(1, widths.length);
    // A separator missing from the first row counts only if most rows have it. That row is then a title, and
    // is rejected.
    const parts = width > 1 && ((widths[0] ?? 0) > 1 || fitting >= 0.5);
    return { delimiter, width, fitting: parts ? fitting : 0 };
  });
  const [best, next] = tried.toSorted((a, b) => b.fitting - a.fitting || b.width - a.width);
  if (!best || best.fitting === 0) return noSeparator;
  if (next && next.fitting === best.fitting && next.width === best.width) {
    const [a, b] = [separators[best.delimiter], separators[next.delimiter]];
    throw usageError(
      `${name}: its cells could be separated by ${a} or by ${b}.`,
      `Choose one: --separator '${best.delimiter}'`,
    );
  }
  return best.delimiter;
}

/** On a tie, returns the largest width. */
function mostCommon(widths: readonly number[]): number {
  const times = new Map<number, number>();
  for (const width of widths) times.set(width, (times.get(width) ?? 0) + 1);
  const [first] = [...times].toSorted((a, b) => b[1] - a[1] || b[0] - a[0]);
  return first?.[0] ?? 0;
}

/** Allows unnamed trailing columns, because some programs end each line with a separator. */
function checkNames(record: readonly string[], name: string): readonly string[] {
  const names = record.slice(0, record.findLastIndex((cell) => cell !== "") + 1);
  const nameless = names.indexOf("");
  const hint = "The first row names the columns: remove anything above it, or add --no-header.";
  if (nameless >= 0) throw usageError(`${name}: column ${nameless + 1} has no name.`, hint);
  const twice = names.find((one, i) => names.indexOf(one) < i);
  if (twice !== undefined) throw usageError(`${name}: two columns are named "${twice}".`, hint);
  return names;
}

function row(names: readonly string[], cells: readonly string[], where: string): object {
  const over = cells.slice(names.length).some((cell) => cell !== "");
  if (cells.length < names.length || over) {
    const count = `${plural(cells.length, "cell")}, and the first row names ${names.length}`;
    const hint = "Quote cells that contain the separator, and remove titles above the header.";
    throw usageError(`${where} has ${count}.`, hint);
  }
  return Object.fromEntries(names.map((name, i) => [name, cells[i] ?? ""]));
}
