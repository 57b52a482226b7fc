// Finds where the last lines of a log begin, so that a tail does not read the whole log. Records can be parsed only
// from the start of a piece, so this walks back piece by piece. Runs in the log thread.

import { pieceFlags } from "../../../protocol/log-push.ts";
import { LogRecordReader } from "../../../protocol/log-record.ts";
import type { TailQuery } from "./log-calls.ts";
import { lineEnd, type Stream } from "./log-lines.ts";
import type { LogSegments } from "./log-segments.ts";

const midFlags = { stdout: pieceFlags.midStdout, stderr: pieceFlags.midStderr } as const;

/**
 * Returns a position from which a reader gets the same last lines as from the start, also if the log has grown beyond
 * this master's copy. It is 0 if this master lacks a part of those lines.
 */
export function tailStart(segments: LogSegments, query: TailQuery): number {
  const streams: Stream[] = query.stream === "both" ? ["stdout", "stderr"] : [query.stream];
  let lines = 0;
  /** For each stream, how many lines end after the earliest of its line ends that has been read. */
  const following = { stdout: -1, stderr: -1 };
  let piece = segments.before(query, segments.storedEnd(query));
  for (; piece; piece = segments.before(query, piece.start)) {
    for (const { stream, bytes } of new LogRecordReader().push(piece.bytes).toReversed()) {
      if (!streams.includes(stream)) continue;
      for (let at = bytes.indexOf(lineEnd); at >= 0; at = bytes.indexOf(lineEnd, at + 1))
        following[stream] = lines++;
    }
    const { flags, start } = piece;
    // A line that began before this piece is incomplete, so it must not be among the last ones.
    const isWhole = (stream: Stream) =>
      (flags & midFlags[stream]) === 0 || following[stream] >= query.lines;
    if (lines >= query.lines && streams.every(isWhole)) return start;
  }
  return 0;
}
