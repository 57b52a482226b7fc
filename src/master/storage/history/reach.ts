// The rules for how far a history reaches (X3, X4): which snapshots it keeps, what it deletes, and where it
// begins. A point in time needs a snapshot and all batches after it. The empty state serves as the snapshot before
// batch 1.
//
// - Batches are deleted from the oldest on, and always up to a snapshot. So every point in time that is younger than
//   the retention can be rebuilt, unless space runs out.
// - The segment with a snapshot's own batch stays with that snapshot.
// - Batches from the older of the two recent snapshots on always stay, because backups and new masters need
//   them.

import { limits } from "../../../protocol/limits.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import type { KeptSnapshot } from "./kept-snapshots.ts";
import type { Segment } from "./segment.ts";

export interface HistoryPoint {
  readonly index: number;
  readonly wall: number;
}

export interface Retention {
  readonly ms: number;
  readonly bytes: number;
}

export interface Holdings {
  /** In order. */
  readonly segments: readonly Segment[];
  /** Oldest first. */
  readonly kept: readonly KeptSnapshot[];
  /** The snapshots from which the master starts, newest first. */
  readonly recent: readonly HistoryPoint[];
}

export interface Pruning {
  readonly segments: readonly Segment[];
  readonly kept: readonly KeptSnapshot[];
  /** True if a new snapshot would allow more to be deleted, now or when the retention has passed. */
  readonly wantsSnapshot: boolean;
  /** True if batches are deleted for lack of space. */
  readonly isForRoom: boolean;
}

/** The most bytes that a compressed copy of this snapshot may take. */
export function roomToKeep(
  { segments, kept }: Holdings,
  { index, wall }: HistoryPoint,
  retain: Retention,
): number {
  const before = kept.at(-1)?.index ?? 0;
  if (index <= before) return 0;
  const bytesMax = retain.bytes * pastLimits.keptSnapshotShare;
  // After missing batches, only this snapshot can make the following points in time reachable.
  if (reachFrom(segments, before) < Math.min(index, segments.at(-1)?.last ?? index))
    return bytesMax;
  // Batches are deleted only up to a kept snapshot. So a large state with few batches needs one each day too.
  const since = kept.at(-1)?.wall ?? segments[0]?.wallMin ?? wall;
  if (wall - since >= retain.ms / snapshotsPerRetention) return bytesMax;
  let between = 0;
  // A plain segment does not count, because it will shrink.
  for (const { first, last, bytes } of segments.filter(({ sealed }) => sealed)) {
    const shared = Math.min(last, index) - Math.max(first - 1, before);
    if (shared > 0) between += (bytes * shared) / (last - first + 1);
  }
  return Math.min(between, bytesMax);
}

/** The last batch that can be reached from the state at `index` without a gap. */
export function reachFrom(segments: readonly Segment[], index: number): number {
  let reach = index;
  for (const { first, last } of segments) {
    if (first <= reach + 1) reach = Math.max(reach, last);
  }
  return reach;
}

export function planPruning(holdings: Holdings, retain: Retention, now: number): Pruning {
  const { recent } = holdings;
  let { segments, kept } = holdings;
  let isTooLarge: boolean;
  let isForRoom = false;
  for (;;) {
    const start = segments[0]?.first ?? 0;
    kept = kept.filter(({ index }) => index + 1 >= start);
    isTooLarge = bytesOf({ segments, kept }) > retain.bytes;
    const cut = nextCut({ segments, kept, recent }, isTooLarge ? Infinity : now - retain.ms);
    const count = segments.findIndex(({ sealed, last }) => !sealed || last >= cut);
    if (count <= 0) break;
    segments = segments.slice(count);
    isForRoom ||= isTooLarge;
  }
  const uncovered = segments.find(({ last }) => last > (recent[0]?.index ?? 0));
  // Deleted jobs must leave the journal and the recent snapshots even if the history has no age limit.
  const staleMs = Math.min(retain.ms, limits.historyMs) / snapshotsPerRetention;
  const isStale = (uncovered?.wallMax ?? now) < now - staleMs;
  return {
    segments: holdings.segments.slice(0, holdings.segments.length - segments.length),
    kept: holdings.kept.slice(0, holdings.kept.length - kept.length),
    isForRoom,
    wantsSnapshot: isStale || (isTooLarge && segments[0]?.sealed === true),
  };
}

/** A quiet cluster takes a snapshot each day, so that its history ends up at most a day too long. */
const snapshotsPerRetention = 7;

/** Segments that end before the returned index may be deleted, if points in time before `expired` are no longer needed. */
function nextCut({ segments: [oldest], kept, recent }: Holdings, expired: number): number {
  if (!oldest || oldest.wallMax >= expired) return 0;
  const floor = recent.at(-1)?.index ?? 0;
  // No point in time depends on batches that no snapshot precedes.
  const isNeeded = oldest.first === 1 || (kept[0]?.index ?? Infinity) <= oldest.last;
  if (!isNeeded) return Math.min(oldest.last + 1, floor);
  const next = kept.find(({ index }) => index > oldest.last);
  if (expired === Infinity) return Math.min(next?.index ?? floor, floor);
  return next && next.wall <= expired && next.index <= floor ? next.index : 0;
}

export function bytesOf({ segments, kept }: Omit<Holdings, "recent">): number {
  return [...segments, ...kept].reduce((sum, { bytes }) => sum + bytes, 0);
}

/**
 * The first point in time that can be rebuilt. A snapshot does not count if the history lacks its batch: after a restore,
 * it holds a state that the cluster never had.
 */
export function earliestPointInTime(
  segments: readonly Segment[],
  snapshots: readonly HistoryPoint[],
): HistoryPoint | undefined {
  const starts = [{ index: 0, wall: 0 }, ...snapshots].toSorted((a, b) => a.index - b.index);
  for (const { index, wall } of starts) {
    const segment = segments.find(({ first, last }) => first <= index + 1 && index <= last);
    if (!segment) continue;
    return segment.first > index
      ? { index: segment.first, wall: segment.wallMin }
      : { index, wall };
  }
  return undefined;
}

type IndexRange = Pick<Segment, "first" | "last">;

/** The parts of a span that the segments lack. Nothing after the last one counts, because the writer owns the end. */
export function gapsIn(segments: readonly IndexRange[], span: IndexRange): IndexRange[] {
  return segments.flatMap((next, position) => {
    const first = Math.max(span.first, (segments[position - 1]?.last ?? 0) + 1);
    const last = Math.min(span.last, next.first - 1);
    return first <= last ? [{ first, last }] : [];
  });
}
