// Decides when the worker's container is about to run out of memory, and which slot to kill (W18). Otherwise the kernel
// may kill the entire container, with the worker and all its tasks.
//
// A missed kill only restarts the tasks (W17), so in an unclear case no slot is killed. Likewise, the largest task is
// not blamed in an unclear case, because it may be healthy while another task is still growing.

import type { ContainerMemory } from "../../../lib/capacity.ts";

const mib = 2 ** 20;
const marginShare = 0.1;
const marginBytesMax = 256 * mib;
/** In this part of the margin, even slow growth is too much, because the kernel needs memory too. */
const floorShare = 0.25;
/** Memory use must still fit if it keeps growing at its current rate for this many more readings. */
const readingsAhead = 10;
/** About the fastest that a process can fill memory. */
const bytesPerMs = 2 * mib;
/** If everything else in the container uses less than this share, the task had all the memory that it could expect. */
const othersShare = 0.25;
const pollMs = { least: 50, most: 500 };

export interface SlotMemory {
  readonly bytes: number;
  readonly reservedBytes: number;
}

/** The nearer the limit, the sooner the next reading. */
export function nextPollMs(now: ContainerMemory): number {
  const ms = Math.floor((now.leftBytes - marginOf(now)) / bytesPerMs);
  return Math.min(pollMs.most, Math.max(pollMs.least, ms));
}

/** Use that falls is never critical, because a killed process takes time to free its memory. */
export function isCritical(before: ContainerMemory, now: ContainerMemory): boolean {
  const [margin, growth] = [marginOf(now), now.usedBytes - before.usedBytes];
  if (growth < 0 || now.leftBytes >= margin) return false;
  return now.leftBytes < Math.max(margin * floorShare, growth * readingsAhead);
}

/** The largest slot that exceeds its reservation. `ownBytes` is the memory of the worker with all its processes. */
export function slotToEnd<Slot extends SlotMemory>(
  slots: readonly Slot[],
  ownBytes: number,
  now: ContainerMemory,
): Slot | undefined {
  const margin = marginOf(now);
  // Other programs may be under the same limit.
  if (now.leftBytes >= margin || ownBytes * 2 < now.usedBytes) return undefined;
  // Many small tasks exceed the limit only in total, so none of them is at fault.
  const large = slots.filter(({ bytes, reservedBytes }) => bytes > Math.max(margin, reservedBytes));
  return large.toSorted((a, b) => b.bytes - a.bytes)[0];
}

/** Whether a task that is killed had outgrown the container. `othersBytes` is what remains in use without it. */
export function hasOutgrown(othersBytes: number, { limitBytes }: ContainerMemory): boolean {
  return othersBytes < limitBytes * othersShare;
}

function marginOf({ limitBytes }: ContainerMemory): number {
  return Math.min(marginBytesMax, limitBytes * marginShare);
}
