// Compares timeline positions. In `index.n`, rows count from 1, so `index.0` precedes all rows of its batch.

import type { Position } from "../../../../protocol/outcome-stream.ts";

export function isBefore(a: Position, b: Position): boolean {
  return a.index < b.index || (a.index === b.index && a.n < b.n);
}

export function higher(a: Position, b: Position): Position {
  return isBefore(a, b) ? b : a;
}

/** The position after every row of a batch. */
export function afterIndex(index: number): Position {
  return { index: index + 1, n: 0 };
}
