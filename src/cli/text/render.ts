// Renders tables, field lists and states for the terminal. --json output does not pass through here.

import type { QueueView } from "../../client/index.ts";
import { countsIn, countsText, type ShownCounts } from "../../display/shown-states.ts";
import { count } from "../../text/format.ts";
import { ownText, widthOf, type Style } from "./style.ts";
import { wrapped } from "./wrap.ts";

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => string;
  readonly align?: "right";
  /** May be cut to make the table fit the terminal. Paths lose their middle, because they differ at the end. */
  readonly shrinks?: boolean | "middle";
  /** May be dropped if the terminal is too narrow. A note below the table says so. */
  readonly spare?: boolean;
  /** Wraps long text onto more lines. Valid only for the last column. */
  readonly prose?: boolean;
}

const gap = "  ";
const escape = String.fromCharCode(27);
/** Matches a color sequence or a single character. */
const anyMark = new RegExp(`${escape}\\[[0-9;]*m|[^]`, "gu");
const shrunkMin = 8;
const proseMin = 24;
const roomy = 24;
/** Without a terminal nothing is cut, so a wider cell overflows its column instead of widening every row. */
const paddedMax = 100;

/** Renders a table, shrinking or dropping columns where allowed to fit the terminal. */
export function table<Row>(
  all: readonly Column<Row>[],
  rows: readonly Row[],
  style: Style,
): string {
  const columns = fitting(all, rows, style.width);
  const cells = rows.map((row) => columns.map((column) => ownText(column.cell(row), style)));
  const widths = columns.map((column, i) => {
    if (column.prose) return proseMin;
    const aligned = cells.map((line) => line[i] ?? "").filter((text) => !overflows(text, style));
    return Math.max(widthOf(column.title), ...aligned.map(widthOf));
  });
  shrink(columns, widths, style.width);
  const before = widths.slice(0, -1).reduce((sum, width) => sum + width + gap.length, 0);
  const prose = (text: string) =>
    wrapped(text, Math.max(proseMin, style.width - before)).join(`\n${" ".repeat(before)}`);
  const cell = (text: string, i: number) =>
    columns[i]?.prose ? prose(text) : fit(text, widths[i] ?? 0, columns[i], style);
  const line = (texts: readonly string[]) => texts.map(cell).join(gap).trimEnd();
  const head = style.dim(line(columns.map((column) => column.title)));
  const left = all.filter((column) => !columns.includes(column)).map(({ title }) => title);
  const note = style.dim(
    `Not shown: ${left.join(", ")}. Widen the terminal to see ${left.length === 1 ? "it" : "them"}.`,
  );
  return [head, ...cells.map(line), ...(left.length > 0 ? [note] : [])]
    .map((text) => `${text}\n`)
    .join("");
}

/** Drops spare columns from the right until the table fits, assuming that very wide cells will be truncated. */
function fitting<Row>(
  all: readonly Column<Row>[],
  rows: readonly Row[],
  width: number,
): readonly Column<Row>[] {
  const least = (column: Column<Row>) => {
    if (column.prose) return gap.length + proseMin;
    const wide = Math.max(widthOf(column.title), ...rows.map((row) => widthOf(column.cell(row))));
    return gap.length + (column.shrinks ? Math.min(roomy, wide) : wide);
  };
  const columns = [...all];
  let total = columns.reduce((sum, column) => sum + least(column), -gap.length);
  while (total > width) {
    const last = columns.findLastIndex(({ spare }) => spare);
    if (last < 0) break;
    total -= columns.splice(last, 1).reduce((sum, column) => sum + least(column), 0);
  }
  return columns;
}

/** Narrows the widest shrinkable column, one character at a time, until the line fits. */
function shrink<Row>(columns: readonly Column<Row>[], widths: number[], width: number): void {
  const total = () => widths.reduce((sum, one) => sum + one, 0) + gap.length * (widths.length - 1);
  while (total() > width) {
    const widest = columns.reduce((best, column, i) => {
      if (!column.shrinks || (widths[i] ?? 0) <= shrunkMin) return best;
      return best < 0 || (widths[i] ?? 0) > (widths[best] ?? 0) ? i : best;
    }, -1);
    if (widest < 0) return;
    widths[widest] = (widths[widest] ?? 0) - 1;
  }
}

function overflows(text: string, style: Style): boolean {
  return style.width === Infinity && widthOf(text) > paddedMax;
}

function fit<Row>(
  text: string,
  width: number,
  column: Column<Row> | undefined,
  style: Style,
): string {
  const missing = width - widthOf(text);
  if (missing >= 0)
    return column?.align === "right" ? " ".repeat(missing) + text : text + " ".repeat(missing);
  if (overflows(text, style)) return text;
  return (column?.shrinks === "middle" ? truncateMiddle : truncate)(text, width, style);
}

/** For a text without colors whose end matters, such as a path. */
export function truncateMiddle(text: string, width: number, style: Style): string {
  if (widthOf(text) <= width) return text;
  const end = endOf(text, Math.max(1, Math.floor(width / 2)));
  return truncate(text, width - widthOf(end), style) + end;
}

/** The last columns of a text without colors. */
function endOf(text: string, width: number): string {
  const marks = Array.from(text).slice(-width);
  while (widthOf(marks.join("")) > width) marks.shift();
  return marks.join("");
}

/** Truncates text to `width` columns with an ellipsis, and keeps its color sequences. */
export function truncate(text: string, width: number, style: Style): string {
  if (widthOf(text) <= width) return text;
  const { ellipsis } = style.symbols;
  let room = Math.max(0, width - ellipsis.length);
  const shown = text.replace(anyMark, (mark) => {
    if (mark.length > 1 && mark.startsWith(escape)) return mark;
    if (room < 0) return "";
    const left = room;
    room -= widthOf(mark);
    // A wide character that does not fit leaves a gap.
    return room >= 0 ? mark : ellipsis + " ".repeat(left);
  });
  return shown;
}

/** A "verbatim" value is never wrapped, so that it can be copied. */
export type PageField = readonly [name: string, value: string | undefined, as?: "verbatim"];

/** Renders one name and value per line, omitting empty fields. */
export function fieldList(pairs: readonly PageField[], style: Style): string {
  const shown = pairs.filter(([, value]) => value !== undefined && value !== "");
  const width = Math.max(0, ...shown.map(([name]) => name.length));
  const lines = (value = "", as?: "verbatim") => {
    const own = value.split("\n");
    const room = style.width - width - 2;
    return as === "verbatim" ? own : own.flatMap((line) => wrapped(line, room));
  };
  return shown
    .map(([name, value, as]) => {
      const text = lines(value, as).join(`\n${" ".repeat(width + 2)}`);
      return `${style.dim(name.padEnd(width))}  ${text}\n`;
    })
    .join("");
}

/** Colors the name of a state. The name is always shown, so color is never the only cue. */
export function state(word: string, style: Style): string {
  const paints: Record<string, (text: string) => string> = {
    succeeded: style.green,
    active: style.green,
    leading: style.green,
    "standing by": style.cyan,
    away: style.red,
    running: style.cyan,
    assigned: style.cyan,
    failed: style.red,
    lost: style.red,
    suspect: style.yellow,
    retrying: style.yellow,
    held: style.red,
    parked: style.red,
    sleeping: style.cyan,
    draining: style.yellow,
    cordoned: style.yellow,
    cancelled: style.yellow,
    paused: style.yellow,
    current: style.green,
    next: style.cyan,
    starting: style.cyan,
    deploying: style.cyan,
    short: style.yellow,
    sick: style.yellow,
    replacing: style.yellow,
    removing: style.yellow,
  };
  return (paints[word] ?? ((text: string) => text))(word);
}

/** Formats the nonzero counts: "2 running, 3 ready, 995 succeeded". */
export function paintedCounts(counts: ShownCounts, style: Style): string {
  return countsText(counts, (word) => state(word, style)) || "none";
}

/** "93 unfinished (3 ready, 90 suspended)". */
export function unfinishedText(jobs: number, phases: QueueView["phases"], style: Style): string {
  const parts = jobs > 0 ? ` (${paintedCounts(countsIn(phases.jobs), style)})` : "";
  return `${count(jobs)} unfinished${parts}`;
}

/** A bar of `width` columns, `share` of it full. */
export function bar(share: number, width: number, style: Style): string {
  const full = Math.round(Math.min(1, Math.max(0, share)) * width);
  const { barFull, barEmpty } = style.symbols;
  return style.green(barFull.repeat(full)) + style.dim(barEmpty.repeat(width - full));
}

/** Draws values as blocks, newest on the right. A column that covers several values shows the largest. */
export function sparkline(values: readonly number[], width: number, style: Style): string {
  const { ramp } = style.symbols;
  const steps = Array.from(ramp);
  const per = Math.max(1, Math.ceil(values.length / width));
  const columns: number[] = [];
  for (let end = values.length; end > 0; end -= per) {
    columns.unshift(Math.max(...values.slice(Math.max(0, end - per), end)));
  }
  const top = Math.max(...columns, Number.MIN_VALUE);
  const marks = columns.map((value) => {
    if (value <= 0) return steps[0];
    // A small value must look different from zero.
    return steps[Math.max(1, Math.round((value / top) * (steps.length - 1)))];
  });
  return " ".repeat(Math.max(0, width - marks.length)) + style.cyan(marks.join(""));
}

/** Abbreviates the home directory as ~. */
export function homePath(path: string, home: string | undefined): string {
  return home && path.startsWith(`${home}/`) ? `~${path.slice(home.length)}` : path;
}
