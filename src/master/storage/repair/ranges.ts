// Compares the gaps of archives.

import type { IndexRange } from "../archive/archive.ts";

/** Whether an archive that is missing `theirs` has every batch of one that is missing `own`, and more. */
export function isMoreComplete(theirs: readonly IndexRange[], own: readonly IndexRange[]): boolean {
  const shared = theirs.flatMap((one) =>
    own.map(({ first, last }) => ({
      first: Math.max(first, one.first),
      last: Math.min(last, one.last),
    })),
  );
  return batchesIn(shared) === batchesIn(theirs) && batchesIn(theirs) < batchesIn(own);
}

export function batchesIn(ranges: readonly IndexRange[]): number {
  return ranges.reduce((sum, { first, last }) => sum + Math.max(0, last - first + 1), 0);
}
