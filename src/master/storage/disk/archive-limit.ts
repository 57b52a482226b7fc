// Decides how large the archive may be: `--archive`, or less if the database or the master's disk has less space
// (A12). Old finished jobs are therefore removed before new jobs are rejected.

import { limits } from "../../../protocol/limits.ts";
import type { ArchiveBound } from "../../../protocol/data/archive-bounds.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ArchiveExtent, PruneQuery } from "../archive/archive.ts";

export interface ArchiveLimit {
  readonly bytes: number;
  readonly by: ArchiveBound;
  /** Jobs that ended before this time are removed, because their stored values crowd the database. */
  readonly endedBefore: number;
}

interface Disk {
  readonly usedBytes: number;
  readonly freeBytes: number;
  readonly temporaryBytes?: number;
}

/**
 * The share of the archive's size that retired jobs always keep. A large running job cannot be pruned, and would
 * otherwise push out every other job before its result is read.
 */
const retiredShare = 1 / 4;
/** Beyond this share of a tight limit, finished jobs leave the state early, so that they can be pruned. */
const unretiredShare = 1 / 4;
/** The archive may always use this share of its disk, so that another program's files cannot empty it. */
const diskShareMin = 1 / 4;
/** The space that stays free for the journal and the history to grow. */
const headroom = { share: 1 / 4, bytesMax: 2 ** 30 };
/** The two snapshots that are kept, and the one that is being written. */
const snapshotsOnDisk = 3;
/** A backup, a new master and the repair of a gap each need a second archive on the disk. */
const withCopyFactor = 2;
/** On PostgreSQL, the disk also holds the copies from which a cluster checkpoint is made. */
const withCheckpointFactor = 2.5;
/** The timeline has four groups of rows. With this much space per row, they take a small part of the archive. */
const bytesPerTimelineRow = 4_096;

export function archiveLimit(master: Master): ArchiveLimit {
  const { archive, archiveBytesMax, database, loop, health } = master;
  const { extent } = archive;
  const { space } = health.disk;
  const stateBytes = loop.peek(({ bytes }) => bytes);
  const onDisk = space ? spaceOnDisk(space, extent, stateBytes) : Infinity;
  const diskFactor = database ? withCheckpointFactor : withCopyFactor;
  const bounds = [
    { by: "archive", bytes: archiveBytesMax },
    { by: "database", bytes: jobBytesIn(database?.room.archiveFileBytesMax ?? Infinity, extent) },
    { by: "disk", bytes: jobBytesIn(onDisk / diskFactor, extent) },
  ] as const;
  const lowest = bounds.reduce((low, next) => (next.bytes < low.bytes ? next : low));
  const endedBefore = database?.room.endedBefore ?? 0;
  return { by: endedBefore > 0 ? "database" : lowest.by, bytes: lowest.bytes, endedBefore };
}

function spaceOnDisk(disk: Disk, { fileBytes }: ArchiveExtent, stateBytes: number): number {
  const total = disk.usedBytes + disk.freeBytes;
  const toGrow = Math.min(total * headroom.share + limits.diskReserveBytes, headroom.bytesMax);
  const kept = toGrow + snapshotsOnDisk * stateBytes;
  // A temporary copy of the archive must not make it remove jobs permanently.
  const freeBytes = disk.freeBytes + (disk.temporaryBytes ?? 0);
  return Math.max(total * diskShareMin, fileBytes + freeBytes - kept);
}

/**
 * Converts a file size into the accounted size of the jobs that fit in it. The overhead of a small file is mostly fixed,
 * and that of a large file mostly proportional, so this uses the estimate that removes fewer jobs.
 */
function jobBytesIn(fileBytes: number, { bytes, usedBytes }: ArchiveExtent): number {
  const ratio = Math.max(1 / 4, Math.min(1, bytes / Math.max(1, usedBytes)));
  return Math.floor(Math.max(fileBytes - (usedBytes - bytes), fileBytes * ratio));
}

/** `wall` must come from the clock that does not follow a jump ahead (T4). */
export function pruneQuery({ bytes, by, endedBefore }: ArchiveLimit, wall: number): PruneQuery {
  const query = {
    endedBefore: Math.max(endedBefore, wall - limits.archiveMs),
    bytesMax: bytes,
    retiredBytesMin: bytes * retiredShare,
  };
  if (by === "archive") return query;
  const rowsMax = Math.ceil(bytes / bytesPerTimelineRow);
  return { ...query, compacts: true, ...(rowsMax < limits.timelineKeptRows && { rowsMax }) };
}

/** Whether the limit, rather than their age, decides when the oldest jobs are removed. */
export function isAtLimit({ bytes }: Pick<ArchiveExtent, "bytes">, limit: ArchiveLimit): boolean {
  // The space in a database or on a disk varies with the backlog, and the archive refills it only gradually.
  const share = limit.by === "archive" ? 0.9 : 0.5;
  return bytes > share * limit.bytes || limit.endedBefore > 0;
}

/** Whether the jobs in the state, which cannot be pruned, take too much of a database or disk that is short of space. */
export function isArchiveCrowded(master: Master): boolean {
  const { bytes, by } = archiveLimit(master);
  return by !== "archive" && master.archive.extent.unretiredBytes > bytes * unretiredShare;
}

/** Returns `isArchiveCrowded` for the turns of one master. It computes the limit only after a new measurement. */
export function archiveCrowding(): (master: Master) => boolean {
  let last: { extent: ArchiveExtent; space: unknown; room: string; isCrowded: boolean } | undefined;
  return (master) => {
    const { archive, health, database } = master;
    const [{ extent }, { space }] = [archive, health.disk];
    const room = database
      ? `${database.room.archiveFileBytesMax} ${database.room.endedBefore}`
      : "";
    if (last?.extent !== extent || last.space !== space || last.room !== room)
      last = { extent, space, room, isCrowded: isArchiveCrowded(master) };
    return last.isCrowded;
  };
}
