// Leaves the bodies of a loaded snapshot in its file, so that a restart need not copy them and a rebuild needs no
// free disk space. The file stays open after it has been pruned. So that a few long-lived jobs do not pin all of it,
// they move to the scratch files once most of the others are gone.

import { crc32 } from "node:zlib";
import { present } from "../../../core/invariants.ts";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import type { Scratch } from "./scratch.ts";

/** An immutable file. */
export interface RangeSource {
  readonly size: number;
  read(offset: number, length: number): Uint8Array;
  close(): void;
}

interface Block {
  /** The offset in the source, or the negated address in the scratch files. */
  readonly locations: Float64Array;
  /** 0 for a range that has been freed. */
  readonly lengths: Uint32Array;
  count: number;
}

/** An address is this base, the range's number, and 24 bits of its checksum. */
export const keptBase = 2 ** 51;
const sumRange = 2 ** 24;
const rangesPerBlock = 4_096;
/** The ranges move when they are less than this share of the source. */
const movesBelowShare = 1 / 8;
/** A backlog that is draining needs no move, because it will soon be gone. */
const moveDelayMs = 30_000;
const sliceBytes = 2 ** 20;

export class KeptRanges {
  readonly #scratch: Scratch;
  readonly #clock: Clock;
  readonly #blocks = new Map<number, Block>();
  #source: RangeSource | undefined;
  #next = 0;
  #isLoaded = false;
  /** The size of the ranges that are in the source. */
  #bytes = 0;
  /** No range before this one is in the source. */
  #movedUpTo = 0;
  #cancelMove: CancelTimer | undefined;

  constructor(source: RangeSource, scratch: Scratch, clock: Clock) {
    this.#source = source;
    this.#scratch = scratch;
    this.#clock = clock;
  }

  /** `bytes` is what the source has at that offset. */
  keep(offset: number, bytes: Uint8Array): number {
    const number = this.#next++;
    const block = this.#blocks.getOrInsertComputed(Math.floor(number / rangesPerBlock), newBlock);
    block.locations[number % rangesPerBlock] = offset;
    block.lengths[number % rangesPerBlock] = bytes.length;
    block.count++;
    this.#bytes += bytes.length;
    return keptBase + number * sumRange + (crc32(bytes) % sumRange);
  }

  /** Call this after the last `keep`. */
  loaded(): void {
    this.#isLoaded = true;
    this.#review();
  }

  get(address: number, length: number): Uint8Array {
    const number = numberOf(address);
    const location = this.#blockOf(number).locations[number % rangesPerBlock] ?? 0;
    const bytes =
      location < 0
        ? this.#scratch.get(-location, length, number)
        : present(this.#source, "the snapshot").read(location, length);
    if (crc32(bytes) % sumRange === address % sumRange) return bytes;
    throw new Error("a checksum in the snapshot does not match");
  }

  free(address: number): void {
    const number = numberOf(address);
    const block = this.#blockOf(number);
    const at = number % rangesPerBlock;
    const location = block.locations[at] ?? 0;
    if (location < 0) this.#scratch.free(-location);
    else this.#bytes -= block.lengths[at] ?? 0;
    block.lengths[at] = 0;
    if (--block.count === 0) this.#blocks.delete(Math.floor(number / rangesPerBlock));
    if (this.#isLoaded) this.#review();
  }

  /** Closes the source. */
  close(): void {
    this.#cancelMove?.();
    this.#source?.close();
    this.#source = undefined;
  }

  #blockOf(number: number): Block {
    const block = this.#blocks.get(Math.floor(number / rangesPerBlock));
    if (!block?.lengths[number % rangesPerBlock]) throw new Error(`range ${number} is not in use`);
    return block;
  }

  #review(): void {
    if (this.#bytes === 0) this.close();
    else if (this.#source && this.#bytes < this.#source.size * movesBelowShare)
      this.#cancelMove ??= this.#clock.after(moveDelayMs, () => this.#moveSlice());
  }

  #moveSlice(): void {
    const until = this.#bytes - sliceBytes;
    let isStuck = false;
    while (this.#bytes > Math.max(0, until) && !isStuck) isStuck = !this.#moveNext();
    if (this.#bytes === 0) return this.close();
    this.#cancelMove = this.#clock.after(isStuck ? moveDelayMs : 0, () => this.#moveSlice());
  }

  /** Returns false if the disk is failing. */
  #moveNext(): boolean {
    if (this.#scratch.heldBytes > 0) return false;
    const number = this.#movedUpTo;
    const block = this.#blocks.get(Math.floor(number / rangesPerBlock));
    const at = number % rangesPerBlock;
    const length = block?.lengths[at] ?? 0;
    if (block && length > 0) {
      try {
        const bytes = present(this.#source, "the snapshot").read(block.locations[at] ?? 0, length);
        block.locations[at] = -this.#scratch.put(bytes, number);
      } catch {
        return false; // `get` reports the failure when the range is needed.
      }
      this.#bytes -= length;
    }
    this.#movedUpTo++;
    return true;
  }
}

function newBlock(): Block {
  const [locations, lengths] = [new Float64Array(rangesPerBlock), new Uint32Array(rangesPerBlock)];
  return { locations, lengths, count: 0 };
}

function numberOf(address: number): number {
  return Math.floor((address - keptBase) / sumRange);
}
