// Holds back new rows at the top of a list, so that the rows being read do not move.

export interface FrozenRows<Row> {
  readonly rows: readonly Row[];
  /** The number of incoming rows that are not shown. */
  readonly held: number;
}

/** `isCut` means that `incoming` is only the start of the list. Rows pushed off its end then stay visible. */
export function holdBack<Row>(
  shown: readonly Row[],
  incoming: readonly Row[],
  isCut: boolean,
  keyOf: (row: Row) => string,
): FrozenRows<Row> {
  const known = new Map(shown.map((row, at) => [keyOf(row), at]));
  const held = incoming.findIndex((row) => known.has(keyOf(row)));
  if (held < 0) {
    const pushesAllOut = isCut && shown.length > 0;
    return pushesAllOut ? { rows: shown, held: incoming.length } : { rows: incoming, held: 0 };
  }
  const last = incoming.at(-1);
  const end = isCut && last !== undefined ? known.get(keyOf(last)) : undefined;
  const pushedOut = end === undefined ? [] : shown.slice(end + 1);
  return { rows: [...incoming.slice(held), ...pushedOut], held };
}
