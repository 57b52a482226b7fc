// Tables whose columns are separated by runs of blanks. That format is never assumed, because a list of names with
// spaces looks the same. Only the columns that the command asks for can tell the two apart.

import { plural } from "../../protocol/text.ts";
import { usageError } from "../text/errors.ts";
import { commandsOf } from "./line-words.ts";
import { mayBeCode } from "./near-columns.ts";

/** What a command asks of its table. */
export interface ColumnUse {
  /** A program and its arguments, or a shell line. */
  readonly command: readonly string[] | string;
  /** The values of --in that have placeholders. */
  readonly paths: readonly string[];
  /** The names of --grid, which are numbered after the table's columns. */
  readonly grid: readonly string[];
}

interface Reading {
  readonly name: string;
  readonly header: boolean;
  readonly use?: ColumnUse | undefined;
  readonly say: (notice: string) => void;
}

type Rows = readonly (readonly string[])[];

/** The first rows of a table, as `delimiter` splits them and as runs of blanks do. */
interface TwoReadings {
  readonly header: boolean;
  readonly delimiter: string;
  readonly read: Rows;
  readonly split: Rows;
}

export const whitespaceHint = "To split at any run of spaces and tabs, use --separator whitespace.";

const cells = /"((?:[^"]|"")*)"(?![^ \t])|[^ \t]+/g;

/** Converts each line to CSV, so that line numbers are preserved. */
export function whitespaceAsCsv(lines: string): string {
  const quoted = (cell: string) => `"${cell.replaceAll('"', '""')}"`;
  return lines.replace(/[^\r\n]+/g, (line) => cellsOf(line).map(quoted).join(","));
}

function cellsOf(line: string): string[] {
  return [...line.matchAll(cells)].map(([bare, inner]) => inner?.replaceAll('""', '"') ?? bare);
}

/** For a table without a header, in which an empty cell or one with a space would shift the rest of its row unnoticed. */
export function widthWatch({ name, say }: Reading) {
  let width: number | undefined;
  let isTold = false;
  return (row: readonly string[], line: number): void => {
    if (isTold || row[0]?.startsWith("#") || row.length === (width ??= row.length)) return;
    const found = `Line ${line} of ${name} has ${plural(row.length, "cell")}, but the first row has ${width}`;
    say(`${found}. Put double quotes around cells that are empty or contain spaces.`);
    isTold = true;
  };
}

/**
 * Refuses a table that lacks the column of an entire argument, and would have it if it were split at blanks. Weaker
 * evidence causes a notice.
 *
 * @param head the first rows, as text and as `delimiter` splits them
 */
export function checkWhitespace(
  head: readonly { readonly raw: string; readonly record: readonly string[] }[],
  delimiter: string,
  { name, header, use, say }: Reading,
): void {
  const lines = head.filter(({ raw }, i) => (header && i === 0) || !/^\s*#/.test(raw));
  const table = {
    header,
    delimiter,
    read: lines.map(({ record }) => record),
    split: lines.map(({ raw }) => cellsOf(raw.trim())),
  };
  if (!mayNeedWhitespace(table)) return;
  const lacking = use ? lackingColumns(table, use) : [];
  const doubt = `The columns of ${name} seem to be separated by whitespace`;
  const whole = lacking.find(({ isWhole }) => isWhole);
  if (whole) throw usageError(`${doubt}, so {${whole.column}} would be missing.`, whitespaceHint);
  if (lacking.length > 0 || isPadded(table)) say(`${doubt}. ${whitespaceHint}`);
}

/** Most rows have blanks, and the chosen separator does not explain the table better. */
function mayNeedWhitespace(table: TwoReadings): boolean {
  const { read, split, delimiter } = table;
  if (split.filter((row) => row.length > 1).length * 2 <= split.length) return false;
  const isList = read.every((row) => row.length === 1);
  return isList || isEven(split) || (delimiter === " " && isPadded(table) && !isEven(read));
}

/** Whether repeated separators seem to align the columns. Between tabs, empty cells are normal if all rows are as long. */
function isPadded({ read, delimiter }: TwoReadings): boolean {
  const hasGaps = read.some((row) => row.some((cell, i) => cell === "" && row[i + 1]));
  return hasGaps && (delimiter === " " || (delimiter === "\t" && !isEven(read)));
}

/** The columns that the command asks for, and that only splitting at blanks would provide. */
function lackingColumns(table: TwoReadings, use: ColumnUse) {
  const { header, delimiter, read, split } = table;
  const asked = askedColumns(use);
  const has = (rows: Rows, column: string, more = 0) =>
    (header && rows[0]?.includes(column)) ||
    rows.some((row) => row.length + more >= Number(column));
  // A command that asks for a column beyond those of `split` counts the empty cells, so it expects them.
  const isShifted =
    delimiter === " " && isEven(split) && asked.every(({ column }) => has(split, column));
  const lacksCell = (at: number) =>
    read.some((row, i) => {
      if (!split[i]?.[at]) return false;
      // Below a header, a short row is padded or rejected in its turn.
      return row[at] === "" ? isShifted : !header && row.length + use.grid.length <= at;
    });
  return asked.filter(
    ({ column }) =>
      has(split, column) && (!has(read, column, use.grid.length) || lacksCell(Number(column) - 1)),
  );
}

function isEven(rows: Rows): boolean {
  return rows.every((row) => row.length === rows[0]?.length);
}

/** The names in braces that begin a word or a part of one. `isWhole` says that the placeholder is an entire argument. */
function askedColumns({ command, paths, grid }: ColumnUse) {
  const commands = typeof command === "string" ? commandsOf(command) : [command];
  const marks = /(?<=^|[\s"'=/_:,-])\{([^{}]*[^{}./])[./]*\}/g;
  return [...commands, paths].flatMap((words) =>
    words
      .flatMap((word) => [...word.matchAll(marks)])
      .map(({ 0: all, 1: column = "", input }) => ({ column, isWhole: all === input }))
      .filter(({ column }) => !["#", "out", ...grid].includes(column))
      .filter(({ column }) => /^\d+$/.test(column) || !mayBeCode(column, words)),
  );
}
