// Writes, reads and prunes a master's logs across all segments. Runs in the log thread.

import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { asError } from "../../../lib/as-error.ts";
import { limits } from "../../../protocol/limits.ts";
import {
  decodePieces,
  encodePieces,
  pieceFlags,
  rollSteps,
  type LogPiece,
} from "../../../protocol/log-push.ts";
import { isBundled } from "./log-bundles.ts";
import type { LogAddress, LogBytes, LogExtent, LogRead, PruneAsk } from "./log-calls.ts";
import { isDamage, LogSegment, setAside, type PieceSpan, type StoredPiece } from "./log-segment.ts";
import { newParts } from "./new-parts.ts";

const filePattern = /^(\d{8})\.db$/;
/** A read stops after this many bytes. */
const readBytesMax = 1024 * 1024;
const idsPerMs = 1_000;

export class LogSegments {
  readonly #dir: string;
  readonly #segmentBytes: number;
  /** Oldest first. New pieces go into the last segment. */
  #all: LogSegment[] = [];
  /** Files that could not be opened, and why. */
  readonly damaged: string[] = [];
  #lastNumber = 0;
  /** The id of the most recent piece. */
  #newest = 0;
  /** A segment in memory with the bundled pieces of one job, so that they are read like all others. */
  #unpacked: LogSegment | undefined;
  #unpackedJob: string | undefined;

  constructor(dir: string, segmentBytes: number) {
    this.#dir = dir;
    this.#segmentBytes = segmentBytes;
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    for (const name of readdirSync(dir).toSorted()) {
      const number = filePattern.exec(name)?.[1];
      if (number !== undefined) this.#open(join(dir, name), Number(number));
    }
  }

  get all(): readonly LogSegment[] {
    return this.#all;
  }

  /** The segments that have pieces of a job. The list is good until the next call for another job. */
  of(job: string): readonly LogSegment[] {
    const unpacked = (this.#unpacked ??= new LogSegment(":memory:", 0));
    if (this.#unpackedJob !== job) {
      this.#unpackedJob = undefined;
      unpacked.fill(this.#all.flatMap((segment) => segment.bundled(job)));
      this.#unpackedJob = job;
    }
    return [unpacked, ...this.#all].filter((segment) => segment.has(job));
  }

  get newest(): number {
    return this.#newest;
  }

  get bytes(): number {
    return this.#all.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  #open(file: string, number: number): void {
    this.#lastNumber = Math.max(this.#lastNumber, number);
    try {
      const segment = new LogSegment(file, number);
      this.#all.push(segment);
      this.#newest = Math.max(this.#newest, segment.newest);
    } catch (error) {
      // Keep a damaged file for inspection, and continue with the other segments.
      if (isDamage(error)) setAside(file);
      this.damaged.push(`${file}: ${asError(error).message}`);
    }
  }

  /** Returns the number of pieces written. */
  add(body: Uint8Array, wall: number): number {
    const sent = decodePieces(body, crc32);
    const pieces = sent.flatMap((piece) => this.#newOf(piece));
    if (pieces.length === 0) return 0;
    // Ids are based on time so that they keep rising for followers even after all segments are deleted.
    const first = Math.max(this.#newest, Math.trunc(wall) * idsPerMs) + 1;
    const small = pieces.filter(isBundled);
    const isAsSent = small.length === sent.length && small.every((piece, i) => piece === sent[i]);
    const bundle = { pieces: small, bytes: isAsSent ? body : encodePieces(small, crc32) };
    const others = pieces.filter((piece) => !isBundled(piece));
    this.#unpackedJob = undefined;
    this.#current(wall).add(others, bundle, wall, first);
    this.#newest = first + pieces.length - 1;
    for (const piece of sent) if ((piece.flags & pieceFlags.rolls) !== 0) this.#roll(piece);
    return pieces.length;
  }

  /** Drops the oldest output of a replica. Otherwise one that prints a lot would crowd out all other logs. */
  #roll(newest: LogPiece): void {
    const step = limits.logBytesMax / rollSteps;
    const cut = Math.floor((newest.from + newest.bytes.length - limits.logBytesMax) / step) * step;
    if (cut <= 0 || !this.#all.map((segment) => segment.dropBefore(newest, cut)).includes(true))
      return;
    for (const segment of this.#all) segment.markGap(newest, cut);
    const empty = this.#all.slice(0, -1).filter((segment) => segment.isEmpty);
    this.#all = this.#all.filter((segment) => !empty.includes(segment));
    for (const segment of empty) segment.remove();
  }

  /**
   * Only entire segments expire, so a new segment begins each day. Otherwise a quiet cluster would keep its logs for
   * years.
   */
  #current(wall: number): LogSegment {
    const last = this.#all.at(-1);
    const isFromEarlierDay =
      last !== undefined && last.lastWriteAt > 0 && dayOf(last.lastWriteAt) < dayOf(wall);
    if (last?.takesMore && !isFromEarlierDay && last.bytes < this.#segmentBytes) return last;
    for (const segment of this.#all) segment.seal();
    const number = ++this.#lastNumber;
    const file = join(this.#dir, `${String(number).padStart(8, "0")}.db`);
    const fresh = new LogSegment(file, number);
    this.#all.push(fresh);
    return fresh;
  }

  /** Drops the parts of a resent piece that any segment already has. */
  #newOf(piece: LogPiece): readonly LogPiece[] {
    if ((piece.flags & pieceFlags.again) === 0) return [piece];
    const end = this.#end(piece);
    const endIsKnown = end !== null && end >= piece.from + piece.bytes.length;
    return newParts(piece, this.#spans(piece), endIsKnown);
  }

  #spans(address: LogAddress): readonly PieceSpan[] {
    const spans = this.of(address.job).flatMap((segment) => segment.spans(address));
    return spans.toSorted((a, b) => a.start - b.start);
  }

  extent(address: LogAddress): LogExtent {
    let whole = 0;
    for (const { start, length } of this.#spans(address)) {
      if (start > whole) break;
      whole = Math.max(whole, start + length);
    }
    return { whole, end: this.#end(address) };
  }

  /** The position after the last byte that this master has. */
  storedEnd(address: LogAddress): number {
    const last = this.#lastSpan(address);
    return last ? last.start + last.length : 0;
  }

  #lastSpan(address: LogAddress): PieceSpan | undefined {
    return this.of(address.job)
      .flatMap((segment) => segment.lastSpan(address) ?? [])
      .toSorted((a, b) => b.start - a.start || b.length - a.length)[0];
  }

  #end(address: LogAddress): number | null {
    const last = this.#lastSpan(address);
    return last && (last.flags & pieceFlags.ends) !== 0 ? last.start + last.length : null;
  }

  /** Returns the piece before position `start`, cut off at that position. */
  before(address: LogAddress, start: number): StoredPiece | undefined {
    if (start === 0) return undefined;
    for (const segment of this.of(address.job)) {
      const piece = segment.at(address, start - 1);
      if (!piece || piece.start >= start) continue;
      return { ...piece, bytes: piece.bytes.subarray(0, start - piece.start) };
    }
    return undefined;
  }

  /** Returns null if there are no bytes from that position on and the log's end is unknown. */
  read({ from, ...address }: LogRead): LogBytes | null {
    const withJob = this.of(address.job);
    const end = this.#end(address);
    const chunks: Uint8Array[] = [];
    let offset = from;
    let to = from;
    let bytes = 0;
    // Consecutive pieces are usually in the same segment, so that one is tried first.
    let likely: LogSegment | undefined;
    let gap: Pick<LogBytes, "isAfterGap"> = {};
    while (bytes < readBytesMax) {
      const found: { readonly segment: LogSegment; readonly piece: StoredPiece } | undefined = next(
        likely,
        withJob,
        address,
        to,
      );
      if (!found) break;
      const { piece, segment } = found;
      likely = segment;
      if (piece.start > to) {
        if (chunks.length > 0) break;
        offset = to = piece.start;
        if ((piece.flags & pieceFlags.afterGap) !== 0) gap = { isAfterGap: true };
      }
      const chunk = piece.bytes.subarray(to - piece.start);
      chunks.push(chunk);
      to += chunk.length;
      bytes += chunk.length;
    }
    if (chunks.length > 0) return { offset, bytes: concat(chunks), end, ...gap };
    return end === null ? null : { offset: from, bytes: new Uint8Array(0), end };
  }

  prune({ before, bytesMax }: PruneAsk): { segments: number; bytes: number } {
    this.#unpackedJob = undefined;
    const was = this.bytes;
    let segments = 0;
    let bytes = was;
    // Skip the last segment, which is being written.
    while (this.#all.length > 1) {
      const [oldest] = this.#all;
      if (!oldest || (oldest.lastWriteAt >= before && bytes <= bytesMax)) break;
      bytes -= oldest.bytes;
      this.#all = this.#all.slice(1);
      oldest.remove();
      segments++;
    }
    // The last segment is only removed for its age. The next piece then starts a new one.
    const [only] = this.#all;
    if (this.#all.length === 1 && only && only.lastWriteAt > 0 && only.lastWriteAt < before) {
      this.#all = [];
      only.remove();
      segments++;
    }
    return { segments, bytes: was - this.bytes };
  }

  close(): void {
    for (const segment of this.#all) segment.close();
    this.#unpacked?.close();
    this.#unpacked = this.#unpackedJob = undefined;
    this.#all = [];
  }
}

function dayOf(wall: number): number {
  return Math.floor(wall / 86_400_000);
}

function next(
  likely: LogSegment | undefined,
  all: readonly LogSegment[],
  address: LogAddress,
  from: number,
) {
  let best: { readonly segment: LogSegment; readonly piece: StoredPiece } | undefined;
  for (const segment of likely ? [likely, ...all] : all) {
    const piece = segment.at(address, from);
    if (!piece) continue;
    if (piece.start <= from) return { segment, piece };
    if (!best || piece.start < best.piece.start) best = { segment, piece };
  }
  return best;
}

function concat(chunks: readonly Uint8Array[]): Uint8Array {
  const [only] = chunks;
  if (chunks.length === 1 && only) return only;
  const all = new Uint8Array(chunks.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const chunk of chunks) {
    all.set(chunk, at);
    at += chunk.length;
  }
  return all;
}
