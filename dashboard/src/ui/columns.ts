// Which columns of a table have room: those that matter least go first, so that none is cut.

export interface Fitting {
  /** Of CSS grid: pixels, or `minmax` with the least pixels first. */
  readonly width: string;
  /** Left out where the table is narrower than this many pixels; the highest goes first where room is short. */
  readonly from?: number;
}

const gapPx = 14;
const paddingPx = 40;

/** `besidePx`: what else stands in a row. */
export function fitting<Column extends Fitting>(
  all: readonly Column[],
  tablePx: number,
  besidePx = 0,
): readonly Column[] {
  const columns = all.filter(({ from = 0 }) => from <= tablePx);
  const least = (): number =>
    columns.reduce((sum, column) => sum + leastPx(column) + gapPx, paddingPx + besidePx - gapPx);
  while (least() > tablePx) {
    const last = Math.max(...columns.map(({ from = 0 }) => from));
    if (last <= 0) break;
    columns.splice(
      columns.findLastIndex(({ from = 0 }) => from === last),
      1,
    );
  }
  return columns;
}

function leastPx({ width }: Fitting): number {
  return Number(/(\d+)px/.exec(width)?.[1] ?? 0);
}
