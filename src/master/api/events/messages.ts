// Encodes the messages of the event stream (docs/reference/events.md). Serialized JSON contains no newlines, so each
// field of a message is one line.

import type { Position } from "../../../protocol/outcome-stream.ts";
import { formatPosition } from "../../../protocol/outcome-stream.ts";
import type { ChangedView, EventView, ResetView, TickView } from "../../../protocol/views.ts";
import type { TimelineRow } from "../../storage/archive/archive.ts";
import { isBefore } from "../../storage/archive/timeline/timeline-order.ts";
import type { Master } from "../../wiring/parts.ts";

/** A message without `at` has no `id:` and does not move the reader's position. */
export function message(event: string, data: object, at?: Position): Buffer {
  const id = at === undefined ? "" : `id: ${formatPosition(at)}\n`;
  return Buffer.from(`${id}event: ${event}\ndata: ${JSON.stringify(data)}\n\n`);
}

export function eventView(row: TimelineRow): EventView {
  const { wall, kind, level, text, job, worker, queue, master, by, trouble } = row;
  const { service, loss } = row.facts ?? {};
  return {
    id: formatPosition(row),
    at: new Date(wall).toISOString(),
    kind,
    level,
    text,
    ...(job !== "" && { job }),
    ...(worker !== "" && { worker }),
    ...(queue !== "" && { queue }),
    ...(master !== "" && { master }),
    ...(service !== undefined && { service }),
    ...(by !== undefined && { by }),
    ...(loss && { loss }),
    ...(trouble && { trouble }),
  };
}

/** All timeline rows between two positions, encoded once for all readers. */
export interface Chunk {
  /** Exclusive. */
  readonly from: Position;
  /** Inclusive. */
  readonly to: Position;
  readonly rows: readonly { readonly at: Position; readonly bytes: Buffer }[];
  readonly bytes: Buffer;
}

export function chunkOf(from: Position, to: Position, rows: readonly TimelineRow[]): Chunk {
  const made = rows.map((row) => {
    const at = { index: row.index, n: row.n };
    return { at, bytes: message("timeline", eventView(row), at) };
  });
  return { from, to, rows: made, bytes: Buffer.concat(made.map(({ bytes }) => bytes)) };
}

/** Returns the part of the chunk after `at`, which must not be before `chunk.from`. */
export function restOf(chunk: Chunk, at: Position): Buffer {
  if (!isBefore(chunk.from, at)) return chunk.bytes;
  return Buffer.concat(chunk.rows.filter((row) => isBefore(at, row.at)).map(({ bytes }) => bytes));
}

export function changed(topic: string, view: ChangedView): Buffer {
  return message(topic, view);
}

export function reset(view: ResetView, at: Position): Buffer {
  return message("reset", view, at);
}

export function tickOf(master: Master): TickView {
  const { loop, identity, leadership, journal } = master;
  const { leads } = loop;
  // A leader's state may be ahead of the journal, so the tick reports the durable index.
  const leader = loop.peek((state) => state.leader?.id ?? null);
  return {
    index: loop.durableIndex,
    term: loop.peek((state) => state.term),
    leader: leads ? identity.id : leader,
    master: identity.id,
    leads,
    ageMs: leadership.newsAgeMs(),
    journal: journal.journalId,
  };
}
