// Builds the history that a cluster checkpoint names (O14): the previous checkpoint's history plus the batches since
// then, pruned by the usual retention rules. The new batches get separate segments, because each master's own segments
// have different boundaries. Every batch is therefore stored once, whichever master leads and whatever its local history
// contains.

import { join } from "node:path";
import type { Journal } from "../../../journal/journal.ts";
import type { Log } from "../../../lib/log.ts";
import { segmentBytesDefault, type History } from "../history/history.ts";
import { listKept } from "../history/kept-snapshots.ts";
import { planPruning, type Holdings, type Retention } from "../history/reach.ts";
import { writeSealed, type HistoryRecord } from "../history/segment.ts";
import type { Checkpoint } from "./manifest.ts";

export interface HistorySources {
  /** The master's own folder. */
  readonly dir: string;
  /** The folder for files that are about to be stored. */
  readonly outgoing: string;
  readonly journal: Journal;
  readonly history: History;
  readonly previous: Checkpoint | undefined;
  readonly retain: Retention;
  readonly retentionClock: { wall(): number };
  readonly log: Log;
  readonly signal: AbortSignal;
}

/** A segment expires as a whole, so it must not span much time. */
const segmentMs = 3_600_000;

/** Returns the files of the history up to a batch. Those that are not stored yet are on this disk. */
export async function historyUpTo(
  sources: HistorySources,
  index: number,
): Promise<Omit<Holdings, "recent">> {
  const { dir, outgoing, history, previous, retain, retentionClock, signal } = sources;
  const segments: Holdings["segments"][number][] = [...(previous?.segments ?? [])];
  const after = previous?.index ?? 0;
  for await (const records of inSegments(batches(sources, after + 1, index))) {
    signal.throwIfAborted();
    const segment = await writeSealed(outgoing, records);
    if (segment) segments.push(segment);
  }
  await history.keepSnapshots();
  const own = await listKept(join(dir, "history"));
  const keptUpTo = previous?.kept.at(-1)?.index ?? 0;
  const added = own.filter((each) => each.index > keptUpTo && each.index <= index);
  const kept = [...(previous?.kept ?? []), ...added];
  const wall = retentionClock.wall();
  const gone = planPruning({ segments, kept, recent: [{ index, wall }] }, retain, wall);
  return { segments: segments.slice(gone.segments.length), kept: kept.slice(gone.kept.length) };
}

async function* inSegments(all: AsyncIterable<HistoryRecord>): AsyncIterable<HistoryRecord[]> {
  let records: HistoryRecord[] = [];
  let bytes = 0;
  for await (const record of all) {
    const { index, wall } = records[0] ?? record;
    const follows = record.index === index + records.length && record.wall - wall < segmentMs;
    if (!follows || bytes >= segmentBytesDefault) {
      yield records;
      [records, bytes] = [[], 0];
    }
    records.push(record);
    bytes += record.bytes.length;
  }
  yield records;
}

/** Batches that this master's history lacks are read from the journal. Only after a move can both lack a batch. */
async function* batches(
  { history, journal, log }: HistorySources,
  from: number,
  to: number,
): AsyncIterable<HistoryRecord> {
  const trimmed = await journal.trimmed();
  let next = Math.max(from, Math.min(history.oldest()?.index ?? Infinity, trimmed + 1));
  while (next <= to) {
    let error: unknown;
    try {
      for await (const record of history.read(next, to)) {
        yield record;
        next++;
      }
    } catch (cause) {
      error = cause;
    }
    if (next > to) return;
    if (next > trimmed) {
      for (const { index, wall, encoded } of await journal.readAfter(next - 1)) {
        if (next++ <= to) yield { index, wall, bytes: encoded };
      }
    } else {
      const gap = history.lacks().find(({ first }) => first === next);
      const last = Math.min(gap?.last ?? trimmed, trimmed);
      log.warn("stored history will be missing some batches", { first: next, last, error });
      next = last + 1;
    }
  }
}
