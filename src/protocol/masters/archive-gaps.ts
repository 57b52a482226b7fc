// What a master reports about the batches that its archive is missing (A11).

export interface ArchiveGaps {
  /** The ranges of missing batches, in order. */
  readonly missing: readonly { readonly first: number; readonly last: number }[];
  /**
   * `running`: the master is copying or rebuilding its archive. `pending`: another master may have the batches,
   * or the last attempt failed. `impossible`: all masters have responded, and none can supply the batches.
   */
  readonly repair: "running" | "pending" | "impossible";
  /** Why the last attempt failed. */
  readonly error?: string | undefined;
}

/**
 * A standby whose archive awaits a repair does not count as a spare. If no master can repair it, it counts like any other
 * standby.
 */
export function awaitsRepair(gaps: ArchiveGaps | undefined): boolean {
  return gaps !== undefined && gaps.repair !== "impossible";
}
