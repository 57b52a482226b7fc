// Determines the separator and the header of a table from its first lines. Each must be declared, be implied by the
// columns that the command names, or be the only possibility. Otherwise the table is refused, because a wrong guess would
// silently lose a row.

import { CsvError, type Options, parse } from "csv-parse/sync";
import { shellWord } from "../../text/shell/command-line.ts";
import { limits } from "../../protocol/limits.ts";
import { usageError } from "../text/errors.ts";
import { columnNamed, noColumn, withoutPart } from "./braces.ts";

export interface LayoutOptions {
  /** The name to use in messages. */
  readonly name: string;
  /** The value of --separator. */
  readonly separator?: string | undefined;
  /** Set by --header and --no-header. */
  readonly header?: boolean | undefined;
  /** The placeholders that ask the table for a column by its name. */
  readonly named?: readonly string[] | undefined;
}

export interface Layout {
  readonly csv: Options;
  /** The number of rows above the header, apart from empty ones. Undefined if there is no header. */
  readonly titles: number | undefined;
}

type Rows = readonly (readonly string[])[];

interface Reading {
  readonly csv: Options & { readonly delimiter: string };
  readonly rows: Rows;
}

const separators: Readonly<Record<string, string>> = {
  ",": "comma",
  ";": "semicolon",
  "\t": "tab",
  "|": "pipe",
};
/** A separator that does not occur in text, so that each line is one cell. */
const noSeparator = "\u001f";
/** The head ends with a whole line, which may be too long to parse once for each separator. */
const headCharsMax = 256 * 1_024;
const headRowsMax = 500;

const common = {
  // Spaces around a cell are dropped unless they are quoted.
  trim: true,
  // A file written by several programs can mix line endings.
  record_delimiter: ["\r\n", "\n", "\r"],
  // This accepts a bare quote, as in 5" disk. With `trim`, text after a closing quote is still an error, so an unclosed
  // quote cannot swallow rows.
  relax_quotes: true,
  // The reader checks the widths, to allow for titles and for a separator at the end of each line.
  relax_column_count: true,
  skip_empty_lines: true,
  skip_records_with_empty_values: true,
  max_record_size: limits.inputBytesMax,
} satisfies Options;

export function layoutOf(head: string, options: LayoutOptions): Layout {
  const { name, separator, header, named = [] } = options;
  // R separates by spaces, and quotes the names.
  const ofR = /^"[^"]+"( "[^"]+")+[\r\n]/.test(head) ? " " : undefined;
  const declared = separator === undefined ? ofR : typedSeparator(separator);
  const delimiters = declared ? [declared] : [noSeparator, ...Object.keys(separators)];
  const readings = delimiters.map((delimiter) => read(head.slice(0, headCharsMax), delimiter));
  if (named.length > 0 && header !== false && readings.some(({ rows }) => rows.length > 0))
    return withNamedHeader(readings, named, name);
  const { csv, rows } = byFirstRow(readings, name);
  const [top] = rows;
  // The reader reports a table that is empty, or whose first row is malformed.
  if (!top) return { csv, titles: header === false ? undefined : 0 };
  if (header !== undefined) return { csv, titles: header ? 0 : undefined };
  throw usageError(
    `The first row of ${name} could be a header or an input: ${JSON.stringify(top.join(", ").slice(0, 80))}.`,
    "Add --header if it names the columns, or --no-header if it is an input.",
  );
}

/** Reads --separator, which may be a name or an escape, because a tab is hard to type. */
function typedSeparator(separator: string): string {
  if (separator === "")
    throw usageError("--separator is empty.", "Specify one, such as ';' or tab.");
  const named = Object.entries({ ...separators, " ": "space", [noSeparator]: "none" }).find(
    ([, word]) => word === separator.toLowerCase(),
  );
  return (named?.[0] ?? separator)
    .replace(/\\+t/g, "\t")
    .replace(
      /\\x([\da-f]{2})|\\u([\da-f]{4})|\\([0-7]{3})/gi,
      (_, x?: string, u?: string, o = "") =>
        String.fromCharCode(parseInt(x ?? u ?? o, o === "" ? 16 : 8)),
    );
}

/** TSV may or may not quote its cells. A program that does would never write a quote in the middle of a bare cell. */
function read(head: string, delimiter: string): Reading {
  const { error } = delimiter === "\t" ? rowsOf(head, { delimiter, relax_quotes: false }) : {};
  const hasBareQuotes = error !== undefined && error.code !== "CSV_QUOTE_NOT_CLOSED";
  const csv = { ...common, delimiter, quote: hasBareQuotes ? false : '"' };
  return { csv, rows: rowsOf(head, csv).rows };
}

/** The head may end inside quotes, so the rows before an error still count. */
function rowsOf(head: string, csv: Options): { rows: Rows; error?: CsvError } {
  const rows: string[][] = [];
  try {
    const on_record = (record: string[]) => void rows.push(record);
    parse(head, { ...common, ...csv, to: headRowsMax, on_record });
    return { rows };
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    return { rows, error };
  }
}

/** The header is the first row that has every named column. */
function withNamedHeader(readings: readonly Reading[], named: readonly string[], name: string) {
  const found = readings.flatMap(({ csv, rows }) => {
    const titles = rows.findIndex((row) => named.every((mark) => hasColumn(row, mark)));
    const width = rows[titles]?.length ?? 0;
    // Every separator finds a header with one column.
    const isOwn = width > 1 || (width === 1 && csv === readings[0]?.csv);
    return isOwn ? [{ csv, rows, titles }] : [];
  });
  const [only, second] = found;
  if (second) throw ambiguous(found, name);
  if (!only) throw noHeader(readings, named, name);
  const { csv, rows, titles } = only;
  const filled = (row: readonly string[] = []) => row.filter((cell) => cell !== "").length;
  const full = rows.slice(0, titles).filter((row) => filled(row) >= filled(rows[titles]));
  // `sort` moves a header among the rows. Only a title above a single column cannot be narrower than its table.
  const fullMax = filled(rows[titles]) === 1 ? 1 : 0;
  if (full.filter(([first]) => !first?.startsWith("#")).length <= fullMax) return { csv, titles };
  throw usageError(
    `${name} has a row above its header that could be an input.`,
    'Move the header to the top. If that row is a title, remove it or begin it with "#".',
  );
}

function hasColumn(row: readonly string[], mark: string): boolean {
  return (columnNamed(row, mark) ?? columnNamed(row, withoutPart(mark))) !== undefined;
}

/** Without named columns, the separator is the one that splits the first row. */
function byFirstRow([whole, ...others]: readonly Reading[], name: string): Reading {
  if (!whole) throw new Error("There is no separator to try.");
  const splitting = others.filter(({ rows }) => (rows[0]?.length ?? 0) > 1);
  const isEven = (rows: Rows) => rows.every((row) => row.length === rows[0]?.length);
  const even = splitting.filter(({ rows }) => isEven(rows));
  const possible = even.length > 0 ? even : splitting;
  // Commas are common in cells, but tabs are not. One that follows another separator may be padding.
  const tab = splitting.find(
    ({ csv, rows }) => csv.delimiter === "\t" && !/[,;|]$/.test(rows[0]?.[0] ?? ""),
  );
  if (!tab && possible.length > 1) throw ambiguous(possible, name);
  const chosen = tab ?? possible[0];
  if (chosen) return chosen;
  // The first row is a title, or the table has one column.
  const below = others.filter(({ rows }) => {
    const split = rows.filter((row) => row.length > 1).length;
    return split > 0 && split * 2 >= rows.length;
  });
  if (below.length > 0) throw ambiguous([...below, whole], name);
  return whole;
}

function ambiguous(readings: readonly Pick<Reading, "csv">[], name: string) {
  const words = readings.map(({ csv }) => separators[csv.delimiter] ?? "none");
  const flags = words.map((word) => `--separator ${shellWord(word)}`);
  return usageError(
    `${name}: the separator could be ${words.join(" or ")}.`,
    `Add ${flags.join(" or ")}${words.includes("none") ? ", and remove any title above the table" : ""}.`,
  );
}

/** Reports the row that comes closest to being the header. */
function noHeader(readings: readonly Reading[], named: readonly string[], name: string) {
  const all = readings.flatMap(({ rows }) => rows);
  const near = all.filter((row) => named.some((mark) => hasColumn(row, mark)));
  const header = (near.length > 0 ? near : all).reduce((a, b) => (b.length > a.length ? b : a));
  const error = noColumn(named.find((mark) => !hasColumn(header, mark)) ?? "", header);
  return usageError(`${name}: ${error.message}`, error.hint);
}
