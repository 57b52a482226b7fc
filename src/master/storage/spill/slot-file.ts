// A scratch file whose items all have one size class. It is unlinked as soon as it is created, so that its space is
// freed however the process ends, and it is never synced.

import { randomUUID } from "node:crypto";
import { closeSync, ftruncateSync, openSync, readSync, unlinkSync, writeSync } from "node:fs";
import { join } from "node:path";

/** A file is freed only as a whole or from its end, so this is the most that one remaining item can pin. */
const fileBytesMax = 64 * 2 ** 20;
export const slotsMax = 2 ** 15;
const truncatedBytesMin = 4 * 2 ** 20;

export class SlotFile {
  readonly slotBytes: number;
  /** The checksum of each slot. In memory, it also reveals a write that the disk has lost. */
  readonly sums: Uint32Array;
  readonly #dir: string;
  readonly #isUsed: Uint8Array;
  #fd: number | undefined;
  #count = 0;
  /** No slot before this one is free. */
  #lowestFree = 0;
  /** No slot from this one on is used. */
  #end = 0;
  #fileBytes = 0;

  constructor(dir: string, slotBytes: number) {
    this.#dir = dir;
    this.slotBytes = slotBytes;
    const slots = Math.min(slotsMax, Math.ceil(fileBytesMax / slotBytes));
    this.sums = new Uint32Array(slots);
    this.#isUsed = new Uint8Array(slots);
  }

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  get isFull(): boolean {
    return this.#count === this.#isUsed.length;
  }

  get fileBytes(): number {
    return this.#fileBytes;
  }

  has(slot: number): boolean {
    return this.#isUsed[slot] === 1;
  }

  /** Reserves the lowest free slot. The file must not be full. */
  take(): number {
    const slot = this.#isUsed.indexOf(0, this.#lowestFree);
    this.#isUsed[slot] = 1;
    this.#count++;
    this.#lowestFree = slot + 1;
    this.#end = Math.max(this.#end, slot + 1);
    return slot;
  }

  release(slot: number): void {
    this.#isUsed[slot] = 0;
    this.#count--;
    this.#lowestFree = Math.min(this.#lowestFree, slot);
    while (this.#end > 0 && !this.has(this.#end - 1)) this.#end--;
    const neededBytes = this.#end * this.slotBytes;
    if (this.#fd === undefined || this.#fileBytes - neededBytes < truncatedBytesMin) return;
    this.#fileBytes = neededBytes;
    try {
      ftruncateSync(this.#fd, neededBytes);
    } catch {
      // The space is freed when the file is closed.
    }
  }

  write(slot: number, bytes: Uint8Array): void {
    const fd = (this.#fd ??= openScratch(this.#dir));
    const start = slot * this.slotBytes;
    // On a disk that is nearly full, a write takes only a part and reports no error.
    for (let at = 0; at < bytes.length;) at += writeSync(fd, bytes, at, undefined, start + at);
    this.#fileBytes = Math.max(this.#fileBytes, start + bytes.length);
  }

  /** A short read leaves zeros, which the checksum reveals. */
  read(slot: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    if (this.#fd !== undefined) readSync(this.#fd, bytes, 0, length, slot * this.slotBytes);
    return bytes;
  }

  close(): void {
    const fd = this.#fd;
    this.#fd = undefined;
    try {
      if (fd !== undefined) closeSync(fd);
    } catch {
      // A deferred write error concerns bytes that nobody needs, and the descriptor is released anyway.
    }
  }
}

function openScratch(dir: string): number {
  const file = join(dir, `scratch-${randomUUID()}`);
  const fd = openSync(file, "wx+", 0o600);
  try {
    unlinkSync(file);
    return fd;
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}
