// Finds the lines that end in a piece of a log. A line belongs to its last piece, because a follower can only
// get the whole line once that piece has arrived.

import { limits } from "../../../protocol/limits.ts";
import { droppedText, pieceFlags } from "../../../protocol/log-push.ts";
import { LogRecordReader } from "../../../protocol/log-record.ts";
import type { LogAddress } from "./log-calls.ts";
import { LineCutter, lineEnd, type RawLogLine, type Stream } from "./log-lines.ts";
import type { StoredPiece } from "./log-segment.ts";
import type { LogSegments } from "./log-segments.ts";

/** How far back to search for the start of a line. */
const backBytesMax = 2 * limits.logLineBytesMax;

const marks = { stdout: 1, stderr: 2 } as const;

export function linesOfPiece(
  segments: LogSegments,
  job: string,
  piece: StoredPiece,
): readonly RawLogLine[] {
  const { task, attempt, start, flags, bytes } = piece;
  const { before, unknown } = beginning(segments, { job, task, attempt }, piece);
  const cutter = new LineCutter(unknown);
  const reader = new LogRecordReader(before[0]?.start ?? start);
  // Discard the lines that end in earlier pieces.
  for (const one of before) for (const record of reader.push(one.bytes)) cutter.push(record);
  const lines = reader.push(bytes).flatMap((record) => cutter.push(record));
  if ((flags & pieceFlags.afterGap) !== 0) {
    // No line ends within the head of a record, so this position is unique too.
    const note = Buffer.from(`[skein] ${droppedText}\n`);
    lines.push({ stream: "stderr", bytes: note, at: piece.at, end: start, behind: start + 3 });
  }
  if ((flags & pieceFlags.ends) !== 0) {
    // Unfinished lines get a unique position just past the end of the log, one for each stream.
    const end = start + bytes.length;
    const rest = cutter.rest();
    lines.push(...rest.map((line) => ({ ...line, behind: end + marks[line.stream] })));
  }
  return lines.toSorted((a, b) => a.behind - b.behind);
}

/**
 * Returns the earlier pieces in which this piece's first lines start. `unknown` lists the streams whose line
 * start is missing or too far back. Another master may have those lines in full.
 */
function beginning(segments: LogSegments, address: LogAddress, piece: StoredPiece) {
  const before: StoredPiece[] = [];
  let open = openAt(piece);
  let { start } = piece;
  while (open.length > 0 && piece.start - start < backBytesMax) {
    const previous = segments.before(address, start);
    if (!previous) break;
    before.unshift(previous);
    ({ start } = previous);
    const records = new LogRecordReader().push(previous.bytes);
    const ended = records.filter(({ bytes }) => bytes.includes(lineEnd));
    const begunBefore = openAt(previous);
    open = open.filter(
      (stream) => begunBefore.includes(stream) && !ended.some((record) => record.stream === stream),
    );
  }
  return { before, unknown: open };
}

/** Streams that are in the middle of a line where a piece begins. */
function openAt({ flags }: StoredPiece): readonly Stream[] {
  const streams: Stream[] = [];
  if ((flags & pieceFlags.midStdout) !== 0) streams.push("stdout");
  if ((flags & pieceFlags.midStderr) !== 0) streams.push("stderr");
  return streams;
}
