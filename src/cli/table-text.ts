// Tables as text: comma, semicolon, tab or pipe between cells, names in the first row. Quotes and line ends are the
// business of csv-parse; which separator it is, and whether a row fits its names, is said here.

import { pipeline, Readable } from "node:stream";
import type { Options } from "csv-parse";
import { plural } from "./format.ts";
import { usageError } from "./errors.ts";

export interface TableOptions {
  readonly name: string;
  readonly separator?: string | undefined;
  /** False: there are no names, and rows are lists of cells. */
  readonly header: boolean;
}

const separators: Readonly<Record<string, string>> = {
  ",": "comma",
  ";": "semicolon",
  "\t": "tab",
  "|": "pipe",
};
const headRows = 50;
/** A mark that no text has: all of a line is one cell. */
const noSeparator = "\u001f";

const lenient = {
  bom: true,
  // "a, b" has no blank before b, unless it stands in quotes.
  trim: true,
  // Files that several programs wrote have several kinds.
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

/** Rows as objects of texts, by the names in the first row. `head` is the text's beginning, `rest` what follows. */
export async function* tableRows(
  head: string,
  rest: AsyncIterable<string>,
  options: TableOptions,
): AsyncGenerator<unknown> {
  const { parse } = await import("csv-parse");
  // So Excel says which separator it is.
  const said = /^\ufeff?"?sep=(.)"?\r?\n/i.exec(head);
  const text = said ? head.slice(said[0].length) : head;
  const delimiter = options.separator ?? said?.[1] ?? (await separatorOf(text, options.name));
  const parser = parse({ ...lenient, delimiter, info: true });
  // What goes wrong is thrown where the rows are read.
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
    throw usageError(`${options.name}: ${cause.message}.`, "Look at the quotes in that line.");
  }
}

async function* joined(head: string, rest: AsyncIterable<string>): AsyncGenerator<string> {
  yield head;
  yield* rest;
}

/** The separator that cuts most rows into equally many cells, of several the one that makes more of them. */
async function separatorOf(head: string, name: string): Promise<string> {
  const { parse } = await import("csv-parse/sync");
  const tried = Object.keys(separators).map((delimiter) => {
    const widths: number[] = [];
    const on_record = (record: string[]) => void widths.push(record.length);
    try {
      parse(head, { ...lenient, delimiter, to: headRows, on_record });
    } catch {
      // The head may end within quotes: the rows before count.
    }
    const width = mostCommon(widths);
    const fitting = widths.filter((one) => one === width).length / Math.max(1, widths.length);
    // One that the first row lacks parts nothing, unless most others have it: then that row is a title, and is refused.
    const parts = width > 1 && ((widths[0] ?? 0) > 1 || fitting >= 0.5);
    return { delimiter, width, fitting: parts ? fitting : 0 };
  });
  const [best, next] = tried.toSorted((a, b) => b.fitting - a.fitting || b.width - a.width);
  if (!best || best.fitting === 0) return noSeparator;
  if (next && next.fitting === best.fitting && next.width === best.width) {
    const [a, b] = [separators[best.delimiter], separators[next.delimiter]];
    throw usageError(
      `${name}: its cells may be parted by ${a} or by ${b}.`,
      `Say which: --separator '${best.delimiter}'`,
    );
  }
  return best.delimiter;
}

/** Of several that are as common the largest. */
function mostCommon(widths: readonly number[]): number {
  const times = new Map<number, number>();
  for (const width of widths) times.set(width, (times.get(width) ?? 0) + 1);
  const [first] = [...times].toSorted((a, b) => b[1] - a[1] || b[0] - a[0]);
  return first?.[0] ?? 0;
}

/** A last column may be without a name, where its cells are empty as well: some programs end each line so. */
function checkNames(record: readonly string[], name: string): readonly string[] {
  const names = record.slice(0, record.findLastIndex((cell) => cell !== "") + 1);
  const nameless = names.indexOf("");
  const hint =
    "The first row names the columns: take away what stands above it, or add --no-header.";
  if (nameless >= 0) throw usageError(`${name}: column ${nameless + 1} has no name.`, hint);
  const twice = names.find((one, i) => names.indexOf(one) < i);
  if (twice !== undefined) throw usageError(`${name}: two columns are named "${twice}".`, hint);
  return names;
}

function row(names: readonly string[], cells: readonly string[], where: string): object {
  const over = cells.slice(names.length).some((cell) => cell !== "");
  if (cells.length < names.length || over) {
    const count = `${plural(cells.length, "cell")}, and the first row names ${names.length}`;
    const hint = "Quote a cell that holds the separator; take away titles above the names.";
    throw usageError(`${where} has ${count}.`, hint);
  }
  return Object.fromEntries(names.map((name, i) => [name, cells[i] ?? ""]));
}
