// Computes how far the journal may be trimmed (A5). Trimmed batches must be covered by snapshots on two
// masters and by the archive of every live master.

import type { StandbyProgress } from "../../masters/peers/peer-ports.ts";

/**
 * `upTo` is the index of the leader's older snapshot. `others` is true if other masters are known, alive or
 * not. Returns 0 if nothing may be trimmed.
 */
export function trimLimit(
  upTo: number,
  others: boolean,
  live: readonly Pick<StandbyProgress, "snapshot" | "watermark" | "gaps">[],
): number {
  if (!others) return upTo;
  if (live.length === 0) return 0;
  // The journal must still continue a repaired archive when that is installed.
  if (live.some(({ gaps }) => gaps?.repair === "running")) return 0;
  const snapshot = Math.max(...live.map((standby) => standby.snapshot));
  const watermark = Math.min(...live.map((standby) => standby.watermark));
  return Math.min(upTo, snapshot, watermark);
}
