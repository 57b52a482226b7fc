// Reads tables delimited by commas, semicolons, tabs, pipes or whitespace. csv-parse handles quotes and line endings, and
// table-layout.ts finds the separator and the header. This file refuses each row that may not be an input.

import { pipeline, Readable } from "node:stream";
import { CsvError, type Options, parse } from "csv-parse";
import { objectInOrder } from "../../text/exact-json.ts";
import { plural } from "../../text/format.ts";
import { usageError } from "../text/errors.ts";
import { tooLarge } from "./decoded.ts";
import { layoutOf, type LayoutOptions } from "./table-layout.ts";

export interface TableOptions extends LayoutOptions {
  readonly say: (notice: string) => void;
}

interface Line {
  readonly record: readonly string[];
  readonly raw: string;
  readonly info: { readonly lines: number };
}

/** How much of a table is checked before its first row can run. */
const checkedAheadChars = 4 * 2 ** 20;

/**
 * Yields rows as objects of strings, or as arrays if there is no header. The text is `head` followed by blocks of
 * lines.
 */
export async function* tableRows(
  head: string,
  rest: AsyncIterable<string>,
  options: TableOptions,
): AsyncGenerator<unknown> {
  const { name, say } = options;
  // Excel declares the separator in a "sep=" line. Its line end remains, so that line numbers are preserved.
  const [declaration = "", declared] = /^"?sep=(.)"?(?=[\r\n])/i.exec(head) ?? [];
  const isWhitespace = options.separator?.toLowerCase() === "whitespace";
  const prepared = (lines: string) => {
    // Files that were joined with cat keep their byte order marks.
    const text = lines.replace(/^\ufeff/gm, "");
    return isWhitespace ? whitespaceAsCsv(text) : text;
  };
  const text = prepared(head.slice(declaration.length));
  const separator = isWhitespace ? "," : (options.separator ?? declared);
  const { csv, titles } = layoutOf(text, { ...options, separator });
  async function* blocks() {
    yield text;
    for await (const block of rest) yield prepared(block);
  }
  if (titles) say(`Skipped ${plural(titles, "row")} above the header of ${name}.`);
  // R's write.table quotes the names of the rows, and leaves their column out of the header.
  const rowOf = rowReader(name, titles, /^"[^\r\n]*"\r?\n"/.test(head));
  const ahead: unknown[] = [];
  let chars = 0;
  for await (const line of linesOf(blocks(), csv, name)) {
    const row = rowOf(line);
    if (row) ahead.push(row);
    if ((chars += line.raw.length) > checkedAheadChars) yield* ahead.splice(0);
  }
  yield* ahead;
}

/** csv-parse has no separator for a run of blanks. Quotes stay, and cells with a comma get them. */
function whitespaceAsCsv(lines: string): string {
  const quoted = (cell: string) => (/[,"]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell);
  return lines.replace(/[^\r\n]+/g, (line) =>
    [...line.matchAll(/("(?:[^"]|"")*")(?![^ \t])|[^ \t]+/g)]
      .map(([cell, inQuotes]) => inQuotes ?? quoted(cell))
      .join(","),
  );
}

async function* linesOf(blocks: AsyncIterable<string>, csv: Options, name: string) {
  const parser = parse({ ...csv, info: true, raw: true });
  // Errors surface in the loop that reads the rows.
  pipeline(Readable.from(blocks, { highWaterMark: 1 }), parser, () => {});
  const lines: AsyncIterable<Line> = parser;
  try {
    yield* lines;
  } catch (cause) {
    if (!(cause instanceof CsvError)) throw cause;
    if (cause.code === "CSV_MAX_RECORD_SIZE")
      throw tooLarge(`A row of ${name}`, "Check its quotes.");
    throw usageError(`${name}: ${cause.message}.`, "Check the quotes in that line.");
  }
}

/** The returned function converts each line to a row, or to undefined if it is a title or the header. */
function rowReader(name: string, titles: number | undefined, mayLackName: boolean) {
  const checkComments = commentChecker();
  let above = titles ?? -1;
  let names: readonly string[] | undefined;
  let header: string | undefined;
  let width: number | undefined;
  return (line: Line): object | undefined => {
    const { record, info } = line;
    if (above >= 0) {
      if (above-- === 0) [names, header] = [checkNames(record, name), cellSet(record)];
      return undefined;
    }
    const where = `Line ${info.lines} of ${name}`;
    checkComments(line, where);
    if (names && cellSet(record) === header)
      throw usageError(`${where} repeats the header.`, "Give each file its own --rows.");
    if (names && width === undefined && mayLackName && names.length > 1)
      if (record.length === names.length + 1 && record.at(-1) !== "") names = ["", ...names];
    width ??= names?.length ?? record.length;
    if (record.length < width || record.slice(width).some((cell) => cell !== "")) {
      throw usageError(
        `${where} has ${plural(record.length, "cell")}, but the ${names ? "header" : "first row"} has ${width}.`,
        "Check that the file is complete. Write a separator before each empty cell, quote cells that contain one, and remove titles and comments.",
      );
    }
    return names ? objectInOrder(names.map((one, i) => [one, record[i] ?? ""])) : record;
  };
}

/** Another file may have the same columns in another order or letter case. */
function cellSet(record: readonly string[]): string {
  return record
    .flatMap((cell) => cell.toLowerCase() || [])
    .toSorted()
    .join("\0");
}

/** "#" may begin a comment or a value. It is a value if it is quoted, or if every row has it, as in a list of colors. */
function commentChecker() {
  let marked: string | undefined;
  let hasOthers = false;
  return ({ record, raw }: Line, where: string): void => {
    if (!record[0]?.startsWith("#")) hasOthers = true;
    else if (raw.trimStart().startsWith("#")) marked ??= where;
    if (marked === undefined || !hasOthers) return;
    throw usageError(
      `${marked} begins with "#", so it could be a comment or an input.`,
      "Remove comments, as with grep -v '^#', or put the cell in double quotes.",
    );
  };
}

/** pandas and R leave the first column without a name, and some programs end each line with a separator. */
function checkNames(record: readonly string[], name: string): readonly string[] {
  const names = record.slice(0, record.findLastIndex((cell) => cell !== "") + 1);
  const nameless = names.indexOf("", 1);
  const hint = "Give each column its own name. If the table has no header, use --no-header.";
  if (nameless >= 0) throw usageError(`${name}: column ${nameless + 1} has no name.`, hint);
  const twice = names.find((one, i) => names.indexOf(one) < i);
  if (twice !== undefined) throw usageError(`${name}: two columns are named "${twice}".`, hint);
  return names;
}
