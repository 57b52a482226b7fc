/** The rows of figures that a part measures. */
import { median, percentile } from "./statistics.ts";

/** One quantity, measured for several systems. */
export interface Row {
  readonly what: string;
  readonly unit: string;
  /** The rounds of each system, by the title of its column. Those with the same index ran in the same round. */
  readonly samples: Readonly<Record<string, readonly number[]>>;
}

/** Returns the median of a column's rounds, with its unit. */
export function cellOf({ samples, unit }: Row, column: string): string {
  const rounds = samples[column];
  if (!rounds) return "–";
  return `${figure(median(rounds))}${/^[a-z]/i.test(unit) ? " " : ""}${unit}`;
}

/** Returns the column's cell, followed by Skein's ratio to it if there is one. */
export function comparedCellOf(row: Row, column: string): string {
  const ratios = column === "Skein" ? undefined : ratiosOf(row, "Skein", column);
  return ratios ? `${cellOf(row, column)} · ${spreadOf(ratios)}` : cellOf(row, column);
}

/** Divides one column by another, round by round. Returns nothing if either is missing, or a divisor is zero. */
export function ratiosOf({ samples }: Row, column: string, by: string): number[] | undefined {
  const ratios = samples[column]?.map((value, round) => value / (samples[by]?.[round] ?? 0));
  return ratios?.every(Number.isFinite) ? ratios : undefined;
}

/** Returns Skein's ratios to a column such that higher is better. Every unit other than a rate is a cost. */
export function speedsOf(row: Row, other: string): number[] | undefined {
  const ratios = ratiosOf(row, "Skein", other);
  return row.unit === "/s" ? ratios : ratios?.map((ratio) => 1 / ratio);
}

/** Returns the median of the ratios, and their quartiles if there are several. */
export function spreadOf(ratios: readonly number[], decimals = 2): string {
  const [low, high] = [0.25, 0.75].map((share) => percentile(ratios, share).toFixed(decimals));
  return `${median(ratios).toFixed(decimals)}${ratios.length > 1 ? ` (${low}–${high})` : ""}`;
}

/** Rounds to three significant digits. */
export function figure(value: number): string {
  return value.toLocaleString("en-US", { maximumSignificantDigits: 3 });
}

/** Picks one figure from each round of each system. */
export function samplesOf<Round>(
  rounds: Readonly<Record<string, readonly Round[]>>,
  read: (round: Round) => number,
): Row["samples"] {
  return Object.fromEntries(Object.entries(rounds).map(([name, all]) => [name, all.map(read)]));
}
