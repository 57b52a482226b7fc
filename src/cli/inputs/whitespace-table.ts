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

/** An empty cell, or one with a space, shifts the rest of its row. Without a header, nothing else would notice. */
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
  const read = lines.map(({ record }) => record);
  const split = lines.map(({ raw }) => cellsOf(raw.trim()));
  const isList = read.every((row) => row.length === 1);
  const isSplit = split.filter((row) => row.length > 1).length * 2 > split.length;
  const hasGaps = read.some((row) => row.some((cell, i) => cell === "" && row[i + 1]));
  const isPadded = hasGaps && (delimiter === " " || (delimiter === "\t" && !isEven(read)));
  if (!isSplit || !(isList || isEven(split) || (isPadded && !isEven(read) && delimiter === " ")))
    return;
  const asked = use ? askedColumns(use) : [];
  const has = (rows: Rows, column: string, more = 0) =>
    (header && rows[0]?.includes(column)) ||
    rows.some((row) => row.length + more >= Number(column));
  // A command that counts the empty cells expects them.
  const isShifted = isPadded && delimiter === " " && asked.every((one) => has(split, one.column));
  const isEmpty = (at: number) => read.some((row, i) => row[at] === "" && split[i]?.[at]);
  const lacking = asked.filter(
    ({ column }) =>
      has(split, column) &&
      (!has(read, column, use?.grid.length) ||
        (isShifted && isEven(split) && isEmpty(Number(column) - 1))),
  );
  const doubt = `The columns of ${name} seem to be separated by whitespace`;
  const whole = lacking.find(({ isWhole }) => isWhole);
  if (whole) throw usageError(`${doubt}, so {${whole.column}} would be missing.`, whitespaceHint);
  if (lacking.length > 0 || isPadded) say(`${doubt}. ${whitespaceHint}`);
}

function isEven(rows: Rows): boolean {
  return rows.every((row) => row.length === rows[0]?.length);
}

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
