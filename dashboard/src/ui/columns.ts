// Chooses the table columns that fit. The least important ones are dropped so that none is clipped.

export interface Fitting {
  /** A CSS grid track size: pixels, or `minmax` with a minimum in pixels. */
  readonly width: string;
  /** The narrowest table, in pixels, that shows this column. The highest value is dropped first. */
  readonly from?: number;
}

const gapPx = 14;
const paddingPx = 40;

/** `besidePx` is the width of anything else in a row. */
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
