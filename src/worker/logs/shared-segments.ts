// The files that the short logs of all attempts share:
//
//   <dataDir>/logs/short/<number>.pieces   pieces as they are pushed (protocol/log-push.ts), in the order written
//   <dataDir>/logs/short/<number>.filter   a Bloom filter of the logs in that segment, written when it is full
//
// - Nothing in memory grows with the number of logs. A search reads four bytes of each filter, and then scans
//   the few segments that may have the log. A segment without a filter, as after a crash, is always scanned.
// - A process never appends to another process's segment. So a torn tail needs no repair, and readers stop there.

import { mkdir, open, readdir, readFile, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import type { Clock } from "../../lib/clock.ts";
import { writeWhole } from "../../lib/files/whole-file.ts";
import type { Log } from "../../lib/log.ts";
import { limits } from "../../protocol/limits.ts";
import type { LogPiece, UnsealedPiece } from "../../protocol/log-push.ts";
import { encodePieces, hashOfJob, piecesOfJob, soundPieces } from "../../protocol/log-push.ts";
import type { AttemptAddress } from "./log-address.ts";
import { openIfThere, readRange } from "./read-range.ts";

export const segmentsFolder = "short";

/** Retention removes only entire segments, so even a quiet worker must start a new segment after this time. */
const segmentMs = 86_400_000;
/** With 100,000 logs in a segment, the filter's false positive rate is about 0.3%. */
const filterBytes = 256 * 1_024;
/** A master may have to look up each piece's job in its archive before it answers a push. */
const piecesMax = 4_096;

export interface SegmentsOptions {
  /** The folder of all logs. */
  readonly folder: string;
  readonly clock: Pick<Clock, "wall">;
  readonly log: Log;
  readonly append: (file: FileHandle, bytes: Uint8Array) => Promise<void>;
  readonly segmentBytes?: number | undefined;
}

export interface SegmentPosition {
  readonly segment: number;
  readonly offset: number;
}

export interface FoundPieces {
  readonly bytes: Uint8Array;
  readonly next: SegmentPosition;
  /** The result includes every piece that had been written when the call began. */
  readonly isAll: boolean;
}

/** The segment that is being written. */
interface Current {
  readonly number: number;
  readonly begunAt: number;
  readonly filter: Buffer;
  handle: FileHandle | undefined;
  size: number;
  /** The file does not hold what was written to it, so the next write begins another. */
  isBroken: boolean;
}

export class SharedSegments {
  readonly #o: SegmentsOptions;
  readonly #folder: string;
  #current: Current | undefined;
  #lastNumber = 0;
  #sealing: Promise<unknown> = Promise.resolve();
  onAppended: () => void = () => {};

  constructor(options: SegmentsOptions) {
    this.#o = options;
    this.#folder = join(options.folder, segmentsFolder);
  }

  /** The name of the file that the next write would go to. */
  get nameInUse(): string | undefined {
    const current = this.#current;
    return current && this.#takesMore(current) ? `${current.number}.pieces` : undefined;
  }

  /** Writes all pieces or none, and returns their size. Only one call may run at a time. */
  async append(pieces: readonly UnsealedPiece[]): Promise<number> {
    const bytes = encodePieces(pieces, crc32);
    const current = await this.#writable();
    const handle = (current.handle ??= await this.#create(current.number));
    try {
      await this.#o.append(handle, bytes);
    } catch (error) {
      await handle.truncate(current.size).catch(() => (current.isBroken = true));
      throw error;
    }
    for (const piece of pieces) {
      const { at, bits } = filterBitsOf(piece);
      current.filter.writeInt32LE(current.filter.readInt32LE(at) | bits, at);
    }
    current.size += bytes.length;
    this.onAppended();
    return bytes.length;
  }

  #takesMore({ isBroken, size, begunAt }: Current): boolean {
    const { clock, segmentBytes = limits.logWorkerSegmentBytes } = this.#o;
    return !isBroken && size < segmentBytes && Math.abs(clock.wall() - begunAt) < segmentMs;
  }

  async #writable(): Promise<Current> {
    if (this.#current && this.#takesMore(this.#current)) return this.#current;
    const begunAt = this.#o.clock.wall();
    // The time keeps a number from being used again after retention has removed every segment.
    const last = Math.max(this.#lastNumber, (await this.#numbers()).at(-1) ?? 0);
    const number = (this.#lastNumber = Math.max(last + 1, Math.trunc(begunAt)));
    this.#seal();
    const filter = Buffer.alloc(filterBytes);
    this.#current = { number, begunAt, filter, handle: undefined, size: 0, isBroken: false };
    return this.#current;
  }

  async #create(number: number): Promise<FileHandle> {
    await mkdir(this.#folder, { recursive: true });
    return open(this.#file(number, "pieces"), "a");
  }

  /** Writes the filter in the background. If that fails, the missing filter only makes searches slower. */
  #seal(): void {
    const { number, filter, handle } = this.#current ?? {};
    this.#current = undefined;
    if (number === undefined || !filter || !handle) return;
    const steps = [this.#sealing, handle.close(), writeWhole(this.#file(number, "filter"), filter)];
    this.#sealing = Promise.allSettled(steps).then(() => {});
  }

  /** Returns a log from its beginning up to its first gap, or undefined if the beginning is not here. */
  async read(address: AttemptAddress): Promise<Uint8Array | undefined> {
    const pieces: LogPiece[] = [];
    for (const number of (await this.#numbers()).toReversed()) {
      if (!(await this.#mayHave(number, address))) continue;
      await using handle = await openIfThere(this.#file(number, "pieces"));
      if (!handle) continue;
      const found = piecesOfJob(await readFile(handle), address.job).filter(
        ({ task, attempt, bytes, crc }) =>
          task === address.task && attempt === address.attempt && crc32(bytes) === crc,
      );
      // Copy the pieces, so that they do not retain the segment's buffer.
      pieces.unshift(...found.map((piece) => ({ ...piece, bytes: Buffer.from(piece.bytes) })));
      const first = pieces.findLastIndex(({ from }) => from === 0);
      if (first >= 0) return joined(pieces.slice(first));
    }
    return undefined;
  }

  async #mayHave(number: number, address: AttemptAddress): Promise<boolean> {
    const { at, bits } = filterBitsOf(address);
    const word =
      this.#current?.number === number
        ? this.#current.filter.subarray(at, at + 4)
        : await readRange(this.#file(number, "filter"), at, 4);
    return word?.length !== 4 || (word.readInt32LE() & bits) === bits;
  }

  /** Returns the next complete pieces of one segment. It skips data that is torn, damaged or removed. */
  async piecesFrom(position: SegmentPosition, bytesMax: number): Promise<FoundPieces> {
    const { segment, offset } = position;
    const none = { bytes: new Uint8Array(0), next: position, isAll: true };
    const current = this.#current?.number === segment ? this.#current : undefined;
    const left = (current?.size ?? Infinity) - offset;
    if (left <= 0) return none;
    const file = this.#file(segment, "pieces");
    const bytes = (await readRange(file, offset, Math.min(left, bytesMax))) ?? none.bytes;
    const { length, fault } = soundPieces(bytes, crc32, piecesMax);
    if (length > 0) {
      const next = { segment, offset: offset + length };
      return { bytes: bytes.subarray(0, length), next, isAll: length === left };
    }
    if (current) current.isBroken = true;
    const later = (await this.#numbers()).find((number) => number > segment);
    // If the clock has been set back, a position that an earlier process saved may exceed all segment numbers.
    const following = later ?? this.#current?.number ?? segment;
    if (following === segment) return none;
    if (fault !== undefined) {
      this.#o.log.warn("skipping the corrupt tail of a log segment", { file, offset });
    }
    return this.piecesFrom({ segment: following, offset: 0 }, bytesMax);
  }

  /** No write may be running. */
  async close(): Promise<void> {
    this.#seal();
    await this.#sealing;
  }

  async #numbers(): Promise<number[]> {
    const names = await readdir(this.#folder).catch(() => []);
    const numbers = names.flatMap((name) => /^(\d{1,15})\.pieces$/.exec(name)?.[1] ?? []);
    return numbers.map(Number).toSorted((a, b) => a - b);
  }

  #file(number: number, kind: "pieces" | "filter"): string {
    return join(this.#folder, `${number}.${kind}`);
  }
}

/** A log sets five bits in one word of a filter. */
function filterBitsOf({ job, task, attempt }: AttemptAddress): { at: number; bits: number } {
  const hash = hashOfJob(job, task, attempt);
  const more = hashOfJob("", hash, 1);
  let bits = 0;
  for (let i = 0; i < 5; i++) bits |= 1 << ((more >>> (5 * i)) & 31);
  return { at: (hash % (filterBytes / 4)) * 4, bits };
}

function joined(pieces: readonly LogPiece[]): Uint8Array {
  const chunks: Uint8Array[] = [];
  let to = 0;
  for (const { from, bytes } of pieces) {
    if (from !== to) continue;
    chunks.push(bytes);
    to += bytes.length;
  }
  return Buffer.concat(chunks);
}
