// Compares the gaps of archives.

import type { IndexRange } from "../archive/archive.ts";

/** Whether an archive that is missing `theirs` has every batch of one that is missing `own`, and more. */
export function isMoreComplete(theirs: readonly IndexRange[], own: readonly IndexRange[]): boolean {
  return hasAnyOf(theirs, own) && !hasAnyOf(own, theirs);
}

/** Whether an archive that is missing `theirs` has one of the `wanted` batches. */
export function hasAnyOf(theirs: readonly IndexRange[], wanted: readonly IndexRange[]): boolean {
  const shared = theirs.flatMap((one) =>
    wanted.map(({ first, last }) => ({
      first: Math.max(first, one.first),
      last: Math.min(last, one.last),
    })),
  );
  return batchesIn(shared) < batchesIn(wanted);
}

export function batchesIn(ranges: readonly IndexRange[]): number {
  return ranges.reduce((sum, { first, last }) => sum + Math.max(0, last - first + 1), 0);
}
