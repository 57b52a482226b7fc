// How long an attempt keeps its process during a wait before it suspends (Q5). The leader bases its advice on this time,
// and the attempt enforces it.

import { limits } from "../limits.ts";

/**
 * The time grows with the number of step records, so that the replays after longer waits take a bounded share of a
 * workflow's time.
 */
export function lingerMsAfter(records: number): number {
  return Math.max(limits.stepLingerMs, records * limits.stepLingerPerRecordMs);
}
