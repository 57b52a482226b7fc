// Derives how many slots a worker may have awake from `slotsMax` and its limit on open files (S8).

import { awakeSlotsMax } from "../protocol/compute/process-limit.ts";
import type { Worker } from "./state.ts";

/** The most slots that may be awake now. Sleepers and replicas lower it if the worker is short of open files. */
export function slotsMaxNow(worker: Worker): number {
  const { slotsMax, slotsUsed, activeCount, info } = worker;
  const { processesMax = Infinity } = info;
  if (awakeSlotsMax(processesMax - activeCount) >= slotsMax) return slotsMax;
  return Math.min(slotsMax, awakeSlotsMax(processesMax - processesOn(worker) + slotsUsed));
}

/** The processes of the worker's active attempts, including those of sleepers and replicas. */
export function processesOn({ alone, active, sharing }: Worker): number {
  let count = 0;
  for (const job of alone) count += active.get(job) ?? 0;
  for (const { slots } of sharing.values()) count += slots;
  return count;
}

/** Whether a higher `--slots-max` would not help, because the worker has reached its limit on open files. */
export function isShortOfFiles(worker: Worker): boolean {
  const { slotsMax, info } = worker;
  return slotsMaxNow(worker) < slotsMax || slotsMax >= awakeSlotsMax(info.processesMax ?? Infinity);
}
