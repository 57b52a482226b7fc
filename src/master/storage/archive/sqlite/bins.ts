// Finds the blocks that may hold a task's outcome. Each block covers some range of tasks, and is filed in the
// smallest bin that contains that range. Bins span 2^8, 2^11, 2^14, 2^17 or 2^20 tasks, and one spans all. A
// lookup is then one short scan for each bin size. Genome browsers use this scheme for features on a
// chromosome (Kent et al. 2002, "The Human Genome Browser at UCSC").

const shifts = [8, 11, 14, 17, 20] as const;
/** Bin numbers reserved for each size. They cannot run out, because limits.tasksPerJobMax < 2^24. */
const perSize = 2 ** 17;

export function binOf(first: number, last: number): number {
  for (const [size, shift] of shifts.entries()) {
    if (first >>> shift === last >>> shift) return size * perSize + (first >>> shift);
  }
  return shifts.length * perSize;
}

export interface BinRange {
  readonly from: number;
  readonly to: number;
}

/** All bins that may contain a block with one of these tasks. */
export function binsOver(first: number, last: number): readonly BinRange[] {
  const ranges = shifts.map((shift, size) => ({
    from: size * perSize + (first >>> shift),
    to: size * perSize + (last >>> shift),
  }));
  return [...ranges, { from: shifts.length * perSize, to: shifts.length * perSize }];
}
