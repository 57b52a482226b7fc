// Finds the parts of a piece that are not stored yet. A restarted worker pushes a whole log again, split
// differently, and bytes that were stored twice would be read twice.

import { crc32 } from "node:zlib";
import type { LogPiece, LogContext } from "../../../protocol/log-push.ts";
import { cutRecords, pieceFlags, contextFlags } from "../../../protocol/log-push.ts";
import type { PieceSpan } from "./log-segment.ts";

/** `spans` are the stored ranges of the log, in order. `endIsKnown` is true if its end is stored too. */
export function newParts(
  piece: LogPiece,
  spans: readonly PieceSpan[],
  endIsKnown: boolean,
): readonly LogPiece[] {
  const to = piece.from + piece.bytes.length;
  const parts: LogPiece[] = [];
  let position = piece.from;
  let context: LogContext = {
    at: piece.at,
    midStdout: (piece.flags & pieceFlags.midStdout) !== 0,
    midStderr: (piece.flags & pieceFlags.midStderr) !== 0,
  };
  /** Consumes whole records up to `end`. Pieces always start and end at a record boundary. */
  const goTo = (end: number): LogPiece => {
    const rest = piece.bytes.subarray(position - piece.from);
    const { length, at, after } = cutRecords(rest, end - position, context);
    const bytes = rest.subarray(0, length);
    const part = { ...piece, from: position, at, bytes, flags: contextFlags(context) };
    position += length;
    context = after;
    return part;
  };
  for (const { start, length } of spans) {
    const end = start + length;
    if (end <= position) continue;
    if (start >= to) break;
    if (start > position) parts.push(goTo(start));
    goTo(Math.min(end, to));
  }
  const ends = (piece.flags & pieceFlags.ends) !== 0 && !endIsKnown;
  if (position < to || ends) {
    const last = goTo(to);
    parts.push({ ...last, flags: last.flags | (ends ? pieceFlags.ends : 0) });
  }
  return parts.map((part) => ({ ...part, crc: crc32(part.bytes) }));
}
