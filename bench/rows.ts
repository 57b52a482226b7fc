/** A measured figure beside its goal, and the tables of such figures. */
import { median } from "./statistics.ts";

export interface Row {
  readonly what: string;
  readonly value: number;
  readonly unit: string;
  /** With a `target`, the bound is what is required. */
  readonly goal?:
    | { readonly atMost: number; readonly from?: number; readonly target?: number }
    | { readonly atLeast: number; readonly target?: number };
  /** What a reader needs besides the figure, such as both sides of a ratio. */
  readonly note?: string;
  /** Skein's figure and that of what it is compared with, if the note has both. */
  readonly sides?: readonly [number, number];
  /** The figures behind a ratio. Only the first row of a comparison has them. */
  readonly measured?: Measured;
  readonly samples: readonly number[];
}

/** One quantity, measured for several systems. */
export interface Measured {
  readonly what: string;
  readonly unit: string;
  /** The rounds of each system, by its name. */
  readonly samples: Readonly<Record<string, readonly number[]>>;
}

/** Returns the median of some rounds, with their range as the note. */
export function medianOf(samples: readonly number[]): Pick<Row, "value" | "note" | "samples"> {
  const note = `${figure(Math.min(...samples))} to ${figure(Math.max(...samples))}`;
  return { value: median(samples), note, samples };
}

/** The same for a goal that every round must meet. */
export function worstOf(samples: readonly number[]): ReturnType<typeof medianOf> {
  return { ...medianOf(samples), value: Math.max(...samples) };
}

export function formatRows(rows: readonly Row[]): string {
  const width = Math.max(...rows.map(({ what }) => what.length));
  const line = ([what, measured, goal, note]: Cells) =>
    `${what.padEnd(width)} ${measured.padStart(14)}   ${goal.padEnd(17)} ${note}`.trimEnd();
  return rows.map(cellsOf).map(line).join("\n");
}

type Cells = readonly [what: string, measured: string, goal: string, note: string];

function cellsOf(row: Row): Cells {
  return [row.what, `${figure(row.value)} ${row.unit}`, verdictOf(row), row.note ?? ""];
}

function verdictOf({ value, goal }: Row): string {
  if (!goal) return "";
  if ("atMost" in goal && goal.from !== undefined) {
    const { from, atMost } = goal;
    return `${figure(from)} to ${figure(atMost)}, ${wordOf(from <= value && value <= atMost)}`;
  }
  const meets = (bound: number) => ("atMost" in goal ? value <= bound : value >= bound);
  const wanted = "atMost" in goal ? `≤ ${figure(goal.atMost)}` : `≥ ${figure(goal.atLeast)}`;
  const verdict = `${wanted}, ${wordOf(meets("atMost" in goal ? goal.atMost : goal.atLeast))}`;
  if (goal.target === undefined) return verdict;
  return `${verdict}; target ${figure(goal.target)}, ${wordOf(meets(goal.target))}`;
}

const wordOf = (isMet: boolean): string => (isMet ? "met" : "missed");

/** Rounds to three significant digits. */
export function figure(value: number): string {
  return value.toLocaleString("en-US", { maximumSignificantDigits: 3 });
}
