/** A measured figure beside its goal, and the table of such figures. */

export interface Row {
  readonly what: string;
  readonly value: number;
  readonly unit: string;
  readonly goal: { readonly atMost: number } | { readonly atLeast: number };
  /** What a reader needs besides the figure, such as both sides of a ratio. */
  readonly note?: string;
  readonly samples: readonly number[];
}

export function formatRows(rows: readonly Row[]): string {
  const width = Math.max(...rows.map(({ what }) => what.length));
  const lines = rows.map(({ what, value, unit, goal, note = "" }) => {
    const isMet = "atMost" in goal ? value <= goal.atMost : value >= goal.atLeast;
    const wanted = "atMost" in goal ? `≤ ${figure(goal.atMost)}` : `≥ ${figure(goal.atLeast)}`;
    const measured = `${figure(value)} ${unit}`.padStart(12);
    return `${isMet ? "✔" : "✖"} ${what.padEnd(width)} ${measured}   goal ${wanted.padEnd(9)} ${note}`;
  });
  return lines.map((line) => line.trimEnd()).join("\n");
}

/** Rounds to three significant digits. */
export function figure(value: number): string {
  return value.toLocaleString("en-US", { maximumSignificantDigits: 3 });
}
