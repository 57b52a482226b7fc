/** The rows of figures that a part measures. */
import { median } from "./statistics.ts";

/** One quantity, measured for several systems. */
export interface Row {
  readonly what: string;
  readonly unit: string;
  /** The rounds of each system, by the title of its column. */
  readonly samples: Readonly<Record<string, readonly number[]>>;
  /** The table in docs/performance.md that has this row. The default is the one named after the part. */
  readonly table?: string;
}

/** Returns the median of a column's rounds, with its unit. */
export function cellOf({ samples, unit }: Row, column: string): string {
  const rounds = samples[column];
  if (!rounds) return "–";
  return `${figure(median(rounds))}${/^[a-z]/i.test(unit) ? " " : ""}${unit}`;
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
