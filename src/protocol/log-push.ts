// A sequence of log pieces: the body of POST /v1/worker-logs, and a worker's segment of short logs
// (docs/internals/logs.md). Sizes are in bytes, big endian:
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
export const recordBytesMax = 65 * 1024;
const fixedBytes = 34;
/** A rolling log drops its oldest output in steps. Each step is the log's size limit divided by this number. */
export const rollSteps = 8;
export const droppedText = `earlier output was dropped: a replica's log keeps its newest ${limits.logBytesMax / 2 ** 20} MiB`;

export function pieceBytes(piece: Pick<LogPiece, "job" | "bytes">): number {
  return fixedBytes + piece.job.length + piece.bytes.length;
}

/** zlib's CRC-32. It is passed in because this layer cannot use Node's modules. */
export type Crc32 = (bytes: Uint8Array) => number;

export type UnsealedPiece = Omit<LogPiece, "crc">;

export function encodePiece(piece: UnsealedPiece, crc32: Crc32): Uint8Array {
  return encodePieces([piece], crc32);
}

export function encodePieces(pieces: readonly UnsealedPiece[], crc32: Crc32): Uint8Array {
  const out = new Uint8Array(pieces.reduce((sum, piece) => sum + pieceBytes(piece), 0));
  const view = new DataView(out.buffer);
  let start = 0;
  for (const { flags, job, task, attempt, from, at, bytes } of pieces) {
    out[start] = flags;
    out[start + 1] = job.length;
    for (let i = 0; i < job.length; i++) out[start + 2 + i] = job.charCodeAt(i);
    const fields = start + 2 + job.length;
    view.setUint32(fields, task);
    view.setUint32(fields + 4, attempt);
    view.setFloat64(fields + 8, from);
    view.setFloat64(fields + 16, at);
    view.setUint32(fields + 24, bytes.length);
    view.setUint32(fields + 28, crc32(bytes));
    out.set(bytes, fields + 32);
    start = fields + 32 + bytes.length;
  }
  return out;
}

/** @throws SkeinError `invalid` if the body is malformed or a checksum does not match. */
export function decodePieces(body: Uint8Array, crc32: Crc32): LogPiece[] {
  const { pieces, fault } = soundPieces(body, crc32);
  if (fault !== undefined) throw invalid(fault);
  return pieces;
}

export interface SoundPieces {
  readonly pieces: LogPiece[];
  /** The offset at which the last valid piece ends. */
  readonly length: number;
  /** Describes what is wrong with the bytes after `length`. */
  readonly fault?: string;
}

/** Decodes pieces up to the first that is incomplete or damaged. */
export function soundPieces(body: Uint8Array, crc32: Crc32, countMax = Infinity): SoundPieces {
  const pieces: LogPiece[] = [];
  let length = 0;
  for (const piece of uncheckedPieces(body)) {
    const fault = faultOf(piece, crc32);
    if (fault !== undefined) return { pieces, length, fault };
    length += pieceBytes(piece);
    if (pieces.push(piece) === countMax) return { pieces, length };
  }
  return { pieces, length, ...(length < body.length && { fault: "the last piece is truncated" }) };
}

/** Decodes pieces up to the first that is incomplete. */
export function* uncheckedPieces(body: Uint8Array): Generator<LogPiece> {
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  for (let start = 0, end; (end = pieceEnd(view, start)) !== undefined; start = end) {
    const fields = start + 2 + view.getUint8(start + 1);
    yield {
      flags: view.getUint8(start),
      job: textOf(view, start + 2, fields),
      task: view.getUint32(fields),
      attempt: view.getUint32(fields + 4),
      from: view.getFloat64(fields + 8),
      at: view.getFloat64(fields + 16),
      crc: view.getUint32(fields + 28),
      bytes: new Uint8Array(body.buffer, body.byteOffset + fields + 32, end - fields - 32),
    };
  }
}

/** Finds one job's pieces without verifying their checksums. Only the headers of other jobs' pieces are read. */
export function piecesOfJob(body: Uint8Array, job: string): LogPiece[] {
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  const found: LogPiece[] = [];
  for (let start = 0, end; (end = pieceEnd(view, start)) !== undefined; start = end) {
    let same = body[start + 1] === job.length;
    for (let i = 0; same && i < job.length; i++) same = body[start + 2 + i] === job.charCodeAt(i);
    if (same) found.push(...uncheckedPieces(body.subarray(start, end)));
  }
  return found;
}

/** A 30-bit hash of the job's id and `numbers`. The indexes of stored pieces depend on this function. */
export function hashOfJob(job: string, ...numbers: number[]): number {
  let hash = 0;
  for (let i = 0; i < job.length; i++) hash = mix(hash, job.charCodeAt(i));
  for (const number of numbers) hash = mix(hash, number);
  return mix(hash, 0) >>> 2;
}

function mix(hash: number, value: number): number {
  const product = Math.imul(hash ^ value, 0x9e3779b1);
  return product ^ (product >>> 15);
}

/** Returns the end offset of the piece at `start`, or undefined if the piece is incomplete. */
function pieceEnd(view: DataView, start: number): number | undefined {
  if (start + fixedBytes > view.byteLength) return undefined;
  const head = start + fixedBytes + view.getUint8(start + 1);
  if (head > view.byteLength) return undefined;
  const end = head + view.getUint32(head - 8);
  return end > view.byteLength ? undefined : end;
}

function textOf(view: DataView, from: number, to: number): string {
  const codes: number[] = [];
  for (let at = from; at < to; at++) codes.push(view.getUint8(at));
  return String.fromCharCode(...codes);
}

function faultOf({ flags, job, from, at, crc, bytes }: LogPiece, crc32: Crc32): string | undefined {
  if (!jobIdPattern.test(job)) return "a piece has an invalid job id";
  const endMax = (flags & pieceFlags.rolls) === 0 ? positionMax : Number.MAX_SAFE_INTEGER;
  const sane = Number.isSafeInteger(from) && from >= 0 && from + bytes.length <= endMax;
  if (!sane || !Number.isFinite(at)) return "a piece has an invalid position or time";
  return crc32(bytes) === crc ? undefined : "a piece has a CRC mismatch";
}

/** An upper bound for the positions of a log that does not roll, with room for time marks and record headers. */
const positionMax = limits.logBytesMax * 16;

function invalid(why: string): SkeinError {
  return new SkeinError("invalid", `The body is not a valid sequence of log pieces: ${why}.`);
}

/** The context at a point in a log: the last time mark, and whether each stream is in mid-line. */
export interface LogContext {
  readonly at: number;
  readonly midStdout: boolean;
  readonly midStderr: boolean;
}

export const logStart: LogContext = { at: 0, midStdout: false, midStderr: false };

export interface Cut {
  /** Bytes of whole records. */
  readonly length: number;
  /** Time of the first record. */
  readonly at: number;
  /** The context after the last record. */
  readonly after: LogContext;
}

/** Takes as many complete records as fit into `room` bytes. */
export function cutRecords(bytes: Uint8Array, room: number, before: LogContext): Cut {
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

export function contextFlags({ midStdout, midStderr }: LogContext): number {
  return (midStdout ? pieceFlags.midStdout : 0) | (midStderr ? pieceFlags.midStderr : 0);
}
