// Works out how full a worker is, and what it may still store (B7).
//
// Percentages refer to the entire disk, because several workers can share one. However, four percent of a large disk is
// plenty of space, so the limits that refuse work or data treat every disk as if it had at most 20 GiB.

import type { FreeSpace } from "../../protocol/data/blob-messages.ts";

export interface DiskSpace {
  readonly size: number;
  readonly free: number;
}

export interface Usage {
  /** `free` excludes what running transfers will still write. */
  readonly disk: DiskSpace;
  /** The size of the worker's blobs, with those that it is fetching. */
  readonly bytes: number;
  /** The operator's limit for `bytes`, or Infinity. */
  readonly bytesMax: number;
}

const diskBytesMax = 20 * 2 ** 30;
const shares = { spare: 0.8, copies: 0.9, tasks: 0.95 };

/** The space available for copies, as reported to the leader. */
export function roomOf(usage: Usage): FreeSpace {
  const { disk, bytes, bytesMax } = usage;
  const share = Math.max(0, 1 - disk.free / Math.min(disk.size, diskBytesMax), bytes / bytesMax);
  return {
    bytes: Math.max(0, leftBelow(shares.copies, usage)),
    percent: Math.min(100, Math.round(100 * share)),
  };
}

/** The size of the largest input that fits. */
export function inputRoom({ disk, bytes, bytesMax }: Usage): number {
  return Math.min(leftOnDisk(shares.tasks, disk), bytesMax - bytes);
}

/** How many bytes must be freed soon. */
export function excessBytes(usage: Usage): number {
  return -leftBelow(shares.spare, usage);
}

/** How many bytes should be freed if they are unused, so that a large disk keeps space for large results. */
export function surplusBytes({ size, free }: DiskSpace): number {
  return Math.round(size - shares.spare * size - free);
}

export function isTooFullForTasks(disk: DiskSpace): boolean {
  return leftOnDisk(shares.tasks, disk) <= 0;
}

function leftBelow(share: number, { disk, bytes, bytesMax }: Usage): number {
  return Math.min(leftOnDisk(share, disk), Math.round(share * bytesMax - bytes));
}

function leftOnDisk(share: number, { size, free }: DiskSpace): number {
  return Math.round(free - (1 - share) * Math.min(size, diskBytesMax));
}
