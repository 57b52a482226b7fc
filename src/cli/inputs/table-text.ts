// Reads tables delimited by commas, semicolons, tabs, pipes or whitespace. csv-parse handles quotes and line endings.
// This file detects the separator and checks each row against the header.

import { pipeline, Readable } from "node:stream";
import type { Options } from "csv-parse";
import { objectInOrder } from "../../protocol/data/exact-json.ts";
import { limits } from "../../protocol/limits.ts";
import { plural } from "../../protocol/text.ts";
import { usageError } from "../text/errors.ts";
import { tooLarge } from "./decoded.ts";
import {
  checkWhitespace,
  type ColumnUse,
  whitespaceAsCsv,
  whitespaceHint,
  widthWatch,
} from "./whitespace-table.ts";

export interface TableOptions {
  readonly name: string;
  readonly separator?: string | undefined;
  /** Without a header, each row is an array of cells. */
  readonly header: boolean;
  readonly use?: ColumnUse | undefined;
  readonly say: (notice: string) => void;
}

const separators: Readonly<Record<string, string>> = {
  ",": "comma",
  ";": "semicolon",
  "\t": "tab",
  "|": "pipe",
};
const headRows = 50;
/** The head ends with a whole line, which may be too long to parse once for each separator. */
const triedChars = 256 * 1_024;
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
  max_record_size: limits.inputBytesMax,
} as const satisfies Options;

interface Line {
  readonly record: readonly string[];
  readonly info: { readonly lines: number };
}

/** Yields rows as objects of strings, keyed by the header. The text is `head` followed by blocks of lines. */
export async function* tableRows(
  head: string,
  rest: AsyncIterable<string>,
  options: TableOptions,
): AsyncGenerator<unknown> {
  const { name } = options;
  const { parse } = await import("csv-parse");
  // Excel declares the separator in a "sep=" line.
  const said = /^"?sep=(.)"?\r?\n/i.exec(head);
  const text = said ? head.slice(said[0].length) : head;
  const isWhitespace = options.separator?.toLowerCase() === "whitespace";
  const typed = isWhitespace ? "," : typedSeparator(text, options);
  const delimiter = typed ?? said?.[1] ?? (await separatorOf(text, name));
  if (!isWhitespace) checkWhitespace(await firstRows(text, delimiter), delimiter, options);
  const hasQuoting = delimiter !== "\t" || !hasOpenQuotes(text);
  const requoted = (lines: string) => (hasQuoting ? withTextQuotes(lines, delimiter) : lines);
  const prepared = isWhitespace ? whitespaceAsCsv : requoted;
  async function* blocks() {
    yield prepared(text);
    for await (const block of rest) yield prepared(block);
  }
  const quote = hasQuoting ? '"' : false;
  const keepingEmpty = { ...lenient, skip_records_with_empty_values: false };
  const parser = parse({ ...keepingEmpty, delimiter, info: true, quote });
  // Errors surface in the loop that reads the rows.
  pipeline(Readable.from(blocks(), { highWaterMark: 1 }), parser, () => {});
  let names: readonly string[] | undefined;
  // R's write.table quotes the names of the rows, and leaves their column out of the header.
  let mayLackName = /^"[^\r\n]*"\r?\n"/.test(text);
  const padded = paddingOf(delimiter, options);
  const noticeWidth = isWhitespace && !options.header ? widthWatch(options) : undefined;
  try {
    for await (const { record, info } of noticingComments(withoutEmpty(parser, options), options)) {
      noticeWidth?.(record, info.lines);
      if (!options.header) yield record;
      else if (!names) names = checkNames(record, name, delimiter);
      else {
        const hasOneMore = record.length === names.length + 1 && record.at(-1) !== "";
        if (mayLackName && hasOneMore && names.length > 1) names = checkNames(["", ...names], name);
        mayLackName = false;
        const where = `Line ${info.lines} of ${name}`;
        yield row(names, padded(record, names.length, where), where, delimiter);
      }
    }
  } catch (cause) {
    if (!(cause instanceof Error && "code" in cause && String(cause.code).startsWith("CSV_"))) {
      throw cause;
    }
    const hint = "Check the quotes in that line.";
    if (cause.code === "CSV_MAX_RECORD_SIZE")
      throw tooLarge(`A row of ${name}`, "Check its quotes.");
    throw usageError(`${name}: ${cause.message}.`, hint);
  }
}

/** Spreadsheets put empty rows around a table. One in its middle may be a record whose values are missing. */
async function* withoutEmpty(lines: AsyncIterable<Line>, { name, say }: TableOptions) {
  let [hasBegun, isTold] = [false, false];
  let firstEmpty: number | undefined;
  for await (const line of lines) {
    if (line.record.every((cell) => cell.trim() === "")) {
      if (hasBegun) firstEmpty ??= line.info.lines;
      continue;
    }
    if (firstEmpty !== undefined && !isTold)
      say(`Line ${firstEmpty} of ${name} has only empty cells. Such rows are skipped.`);
    [hasBegun, isTold] = [true, firstEmpty !== undefined];
    yield line;
  }
}

/** "#" may begin a comment or a value, such as a color. Skipping such rows could lose data. */
async function* noticingComments(lines: AsyncIterable<Line>, { name, header, say }: TableOptions) {
  let [rows, marked, first] = [header ? -1 : 0, 0, 0];
  for await (const line of lines) {
    if (++rows > 0 && line.record[0]?.startsWith("#") && ++marked === 1) first = line.info.lines;
    yield line;
  }
  if (marked === 0 || marked === rows) return;
  const found = `${name} has ${plural(marked, "row that begins", "rows that begin")} with "#"`;
  say(
    `${found}, starting at line ${first}. Such rows are inputs, not comments. To skip them, remove them from the table.`,
  );
}

/** Reads --separator, which may be a name or an escape, because a tab is hard to type. */
function typedSeparator(head: string, { separator, name, say }: TableOptions): string | undefined {
  if (separator === undefined) return undefined;
  if (separator === "")
    throw usageError("--separator is empty.", "Specify one, such as ';' or tab.");
  const named = Object.entries({ ...separators, " ": "space" }).find(
    ([, word]) => word === separator.toLowerCase(),
  );
  const mark = (named?.[0] ?? separator)
    .replace(/\\+t/g, "\t")
    .replace(
      /\\x([\da-f]{2})|\\u([\da-f]{4})|\\([0-7]{3})/gi,
      (_, x?: string, u?: string, o = "") =>
        String.fromCharCode(parseInt(x ?? u ?? o, o === "" ? 16 : 8)),
    );
  if (head.trim() !== "" && !head.includes(mark)) {
    say(`${name} is read as one column, because ${JSON.stringify(mark)} does not occur in it.`);
  }
  return mark;
}

/** Whether each line is a whole row between tabs, although a cell opens a quote. Such a file has no quoting. */
function hasOpenQuotes(head: string): boolean {
  const rows = head.split(/[\r\n]+/).flatMap((line) => (line === "" ? [] : [line.split("\t")]));
  const width = rows[0]?.length ?? 0;
  if (width < 2 || rows.some((cells) => cells.length !== width)) return false;
  return rows.flat().some((cell) => cell.startsWith('"') && cell.split('"').length % 2 === 0);
}

/**
 * Quotes the cells that only begin with a quoted word, such as `"Big" Night`, which csv-parse would refuse. This
 * cannot touch the inside of a quoted cell, where quotes come in pairs.
 */
function withTextQuotes(lines: string, delimiter: string): string {
  if (delimiter.length > 1 || delimiter === " " || !lines.includes('"')) return lines;
  const mark = `\\u${delimiter.charCodeAt(0).toString(16).padStart(4, "0")}`;
  const ends = `\\r\\n${mark}`;
  const cell = new RegExp(`(?<![^${ends}])"(?=[^"${ends}]+")[^${ends}]*`, "g");
  return lines.replace(cell, (text) => {
    const inside = text.trimEnd().slice(1).replaceAll('""', "");
    const closing = inside.indexOf('"');
    const isQuoted = closing < 0 || closing === inside.length - 1;
    return isQuoted ? text : `"${text.replaceAll('"', '""').trimEnd()}"`;
  });
}

/** Picks the separator that gives the most rows an equal cell count. On a tie, more cells win. */
async function separatorOf(head: string, name: string): Promise<string> {
  // R separates by spaces, and quotes the names.
  if (/^"[^"]+"( "[^"]+")+[\r\n]/.test(head)) return " ";
  // The rows below a header with tabs may have fewer cells, or commas in them.
  const header = head.trimStart().split(/[\r\n]/, 1)[0] ?? "";
  if (hasOpenQuotes(head) || (header.trim().includes("\t") && !/[,;|"]/.test(header))) return "\t";
  const { parse } = await import("csv-parse/sync");
  const tried = Object.keys(separators).map((delimiter) => {
    const widths: number[] = [];
    const on_record = (record: string[]) => void widths.push(record.length);
    try {
      parse(withTextQuotes(head.slice(0, triedChars), delimiter), {
        ...lenient,
        delimiter,
        to: headRows,
        on_record,
      });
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
      `${name}: the separator could be ${a} or ${b}.`,
      `Choose one: --separator '${best.delimiter}'`,
    );
  }
  return best.delimiter;
}

async function firstRows(head: string, delimiter: string) {
  const { parse } = await import("csv-parse/sync");
  const lines = head.slice(0, triedChars).split(/[\r\n]+/, headRows);
  return lines.flatMap((raw) => {
    try {
      return parse(raw, { ...lenient, delimiter }).map((record) => ({ raw, record }));
    } catch {
      // A quoted cell may span lines. Invalid quotes are reported when the rows are read.
      return [{ raw, record: raw.split(delimiter) }];
    }
  });
}

/** On a tie, returns the largest width. */
function mostCommon(widths: readonly number[]): number {
  const times = new Map<number, number>();
  for (const width of widths) times.set(width, (times.get(width) ?? 0) + 1);
  const [first] = [...times].toSorted((a, b) => b[1] - a[1] || b[0] - a[0]);
  return first?.[0] ?? 0;
}

/** pandas and R leave the first column without a name, and some programs end each line with a separator. */
function checkNames(record: readonly string[], name: string, delimiter = ""): readonly string[] {
  const names = record.slice(0, record.findLastIndex((cell) => cell !== "") + 1);
  const nameless = names.indexOf("", 1);
  const hint =
    "The first row must contain the column names: remove anything above it, or add --no-header.";
  if (nameless >= 0)
    throw usageError(
      `${name}: column ${nameless + 1} has no name.`,
      delimiter === " " ? whitespaceHint : hint,
    );
  const twice = names.find((one, i) => names.indexOf(one) < i);
  if (twice !== undefined) throw usageError(`${name}: two columns are named "${twice}".`, hint);
  return names;
}

/** Editors remove the tabs at the end of a line. A comment, or a row with spaces instead of tabs, stays too short. */
function paddingOf(delimiter: string, { say }: TableOptions) {
  let isTold = false;
  return (cells: readonly string[], width: number, where: string): readonly string[] => {
    const [first = ""] = cells;
    if (delimiter !== "\t" || cells.length >= width) return cells;
    if (first.startsWith("#") || (cells.length === 1 && /[\s,;]/.test(first))) return cells;
    if (!isTold) say(`${where} has fewer cells than the header. Such rows end with empty cells.`);
    isTold = true;
    return Array.from({ length: width }, (_, i) => cells[i] ?? "");
  };
}

function row(
  names: readonly string[],
  cells: readonly string[],
  where: string,
  delimiter: string,
): object {
  const over = cells.slice(names.length).some((cell) => cell !== "");
  if (cells.length < names.length || over) {
    const count = `${plural(cells.length, "cell")}, but the header has ${names.length}`;
    const hint =
      delimiter === "\t" && !over
        ? "Separate the cells with tabs, also before empty ones, and remove comments."
        : "Quote cells that contain the separator, and remove comments and titles above the header.";
    throw usageError(`${where} has ${count}.`, hint);
  }
  return objectInOrder(names.map((name, i) => [name, cells[i] ?? ""]));
}
