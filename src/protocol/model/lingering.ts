// How long an attempt stays for a wait (Q5). The leader advises it by this time, and the attempt enforces it.

import { limits } from "../limits.ts";

/** It grows with the history, so the replays after longer waits take a bounded share of a workflow's time. */
export function lingerMsAfter(records: number): number {
  return Math.max(limits.stepLingerMs, records * limits.stepLingerPerRecordMs);
}
