// Divides the life of a task among the uses of its time. Each moment counts once, however many rows overlap it.

import { uses, type Row, type Use } from "./row.ts";
import { gapsIn, lengthOf, type Span } from "./time-scale.ts";

export interface Spent {
  readonly use: Use;
  readonly ms: number;
}

/** The uses that took any time, largest first. What no row covers is `run`. */
export function timeSpent(rows: readonly Row[], life: Span): Spent[] {
  const counted: Row[] = [];
  let leftMs = life.to - life.from;
  const spent = uses.map((use) => {
    counted.push(...rows.filter(({ kind }) => kind === use));
    const beforeMs = leftMs;
    leftMs = use === "run" ? 0 : lengthOf(gapsIn(life, counted));
    return { use, ms: beforeMs - leftMs };
  });
  return spent.filter(({ ms }) => ms > 0).toSorted((a, b) => b.ms - a.ms);
}
