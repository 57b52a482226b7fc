// The body of POST /v1/worker-logs: a sequence of log pieces (docs/internals/logs.md). Sizes are in bytes, big endian:
//
//   1 flags    1: the log ends here. 2: possibly pushed before. 4, 8: stdout, stderr start in mid-line.
//              16: the log keeps only its newest output. 32: the output before this piece was dropped
//   1 length of the job's id, then the id
//   4 task     4 attempt     8 from (position in the log)     8 at (wall time of the first record; 0: unknown)
//   4 length   4 CRC-32 of the bytes     bytes: whole log records

import { SkeinError } from "./errors.ts";
import { jobIdPattern } from "./ids.ts";
import { limits } from "./limits.ts";
import { logHeadBytes, logStreams, markAt, recordSize } from "./log-record.ts";

export const pieceFlags = {
  ends: 1,
  again: 2,
  midStdout: 4,
  midStderr: 8,
  rolls: 16,
  afterGap: 32,
} as const;

export interface LogPiece {
  readonly flags: number;
  readonly job: string;
  readonly task: number;
  readonly attempt: number;
  readonly from: number;
  readonly at: number;
  readonly crc: number;
  readonly bytes: Uint8Array;
}

/** The largest piece when many logs are waiting, so that each gets a share of the request. */
export const pieceBytesMax = 256 * 1024;
/** The largest record that a worker writes, so that a piece can always end at a record boundary. */
export const recordBytesMax = 64 * 1024;
const fixedBytes = 34;
/** A rolling log drops its oldest output in steps of this share of what it keeps. */
export const rollSteps = 8;
export const droppedWords = `earlier output was dropped: a replica's log keeps its newest ${limits.logBytesMax / 2 ** 20} MiB`;

export function pieceBytes(piece: Pick<LogPiece, "job" | "bytes">): number {
  return fixedBytes + piece.job.length + piece.bytes.length;
}

/** zlib's CRC-32. It is passed in because this layer cannot use Node's modules. */
export type Crc32 = (bytes: Uint8Array) => number;

export function encodePiece(piece: Omit<LogPiece, "crc">, crc32: Crc32): Uint8Array {
  const { job, bytes } = piece;
  const out = new Uint8Array(pieceBytes(piece));
  const view = new DataView(out.buffer);
  out[0] = piece.flags;
  out[1] = job.length;
  for (let i = 0; i < job.length; i++) out[2 + i] = job.charCodeAt(i);
  const fields = 2 + job.length;
  view.setUint32(fields, piece.task);
  view.setUint32(fields + 4, piece.attempt);
  view.setFloat64(fields + 8, piece.from);
  view.setFloat64(fields + 16, piece.at);
  view.setUint32(fields + 24, bytes.length);
  view.setUint32(fields + 28, crc32(bytes));
  out.set(bytes, fields + 32);
  return out;
}

/** @throws SkeinError `invalid` if the body is malformed or a checksum does not match. */
export function decodePieces(body: Uint8Array, crc32: Crc32): LogPiece[] {
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  const pieces: LogPiece[] = [];
  let at = 0;
  while (at < body.length) {
    const fields = at + 2 + (body[at + 1] ?? 0);
    const head = fields + 32;
    if (head > body.length) throw invalid("it ends within a piece");
    const end = head + view.getUint32(fields + 24);
    if (end > body.length) throw invalid("it ends within a piece");
    const piece: LogPiece = {
      flags: body[at] ?? 0,
      job: String.fromCharCode(...body.subarray(at + 2, fields)),
      task: view.getUint32(fields),
      attempt: view.getUint32(fields + 4),
      from: view.getFloat64(fields + 8),
      at: view.getFloat64(fields + 16),
      crc: view.getUint32(fields + 28),
      bytes: body.subarray(head, end),
    };
    check(piece, crc32);
    pieces.push(piece);
    at = end;
  }
  return pieces;
}

function check({ flags, job, from, at, crc, bytes }: LogPiece, crc32: Crc32): void {
  if (!jobIdPattern.test(job)) throw invalid("a piece has an invalid job id");
  const endMax = (flags & pieceFlags.rolls) === 0 ? positionMax : Number.MAX_SAFE_INTEGER;
  const sane = Number.isSafeInteger(from) && from >= 0 && from + bytes.length <= endMax;
  if (!sane || !Number.isFinite(at)) throw invalid("a piece has an impossible position or time");
  if (crc32(bytes) !== crc) throw invalid("the CRC of a piece does not match its bytes");
}

/** An upper bound for the positions of a log that does not roll, with room for time marks and record headers. */
const positionMax = limits.logBytesMax * 16;

function invalid(why: string): SkeinError {
  return new SkeinError("invalid", `The body is not a valid sequence of log pieces: ${why}.`);
}

/** The context at a point in a log: the last time mark, and whether each stream is in mid-line. */
export interface LogPlace {
  readonly at: number;
  readonly midStdout: boolean;
  readonly midStderr: boolean;
}

export const logStart: LogPlace = { at: 0, midStdout: false, midStderr: false };

export interface Cut {
  /** Bytes of whole records. */
  readonly length: number;
  /** Time of the first record. */
  readonly at: number;
  /** The context after the last record. */
  readonly after: LogPlace;
}

/** As many whole records as fit into `room`. */
export function cutRecords(bytes: Uint8Array, room: number, before: LogPlace): Cut {
  let { at, midStdout, midStderr } = before;
  let length = 0;
  let first: number | undefined;
  for (;;) {
    const size = recordSize(bytes, length);
    const end = length + (size ?? 0);
    if (size === undefined || end > bytes.length || end > room) break;
    at = markAt(bytes, length) ?? at;
    first ??= at;
    if (size > logHeadBytes) {
      const mid = bytes[end - 1] !== 0x0a;
      if (bytes[length] === logStreams.stdout) midStdout = mid;
      else if (bytes[length] === logStreams.stderr) midStderr = mid;
    }
    length = end;
  }
  return { length, at: first ?? at, after: { at, midStdout, midStderr } };
}

export function placeFlags({ midStdout, midStderr }: LogPlace): number {
  return (midStdout ? pieceFlags.midStdout : 0) | (midStderr ? pieceFlags.midStderr : 0);
}
