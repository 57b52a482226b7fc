// Stores items at stable addresses in scratch files, at 5 bytes of memory each.
//
// - Each size class has files of its own. Node cannot punch holes, so many small files are what lets a draining
//   backlog return its space gradually.
// - A checksum that is seeded with the item's owner guards every read. A stale address or a bad disk gives an
//   error, and never another job's bytes.
// - An item that cannot be written is held in memory, and is written when the disk has recovered.

import { crc32 } from "node:zlib";
import { present } from "../../../core/invariants.ts";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { SlotFile, slotsMax } from "./slot-file.ts";

const slotBytesMin = 256;
const retryMs = 1_000;
/** One retry writes this much before other events get their turn. */
const sliceBytes = 4 * 2 ** 20;

export class Scratch {
  /** The size of the items that could not be written. */
  heldBytes = 0;
  readonly #dir: string;
  readonly #clock: Clock;
  /** By their numbers, which begin with 1 so that no address is 0. */
  readonly #files = new Map<number, SlotFile>();
  /** The numbers of each size class's files, oldest first. */
  readonly #classes = new Map<number, number[]>();
  #nextNumber = 1;
  readonly #held = new Map<number, Uint8Array>();
  /** Set while the disk is failing. */
  #cancelRetry: CancelTimer | undefined;

  constructor(dir: string, clock: Clock) {
    this.#dir = dir;
    this.#clock = clock;
  }

  get fileBytes(): number {
    return this.#files.values().reduce((sum, { fileBytes }) => sum + fileBytes, 0);
  }

  put(bytes: Uint8Array, owner: number): number {
    const number = this.#fileWithRoom(slotBytesFor(bytes.length));
    const file = present(this.#files.get(number), "a scratch file");
    const slot = file.take();
    file.sums[slot] = crc32(bytes, owner >>> 0);
    const address = number * slotsMax + slot;
    if (this.#cancelRetry === undefined && this.#write(address, bytes)) return address;
    this.#held.set(address, new Uint8Array(bytes));
    this.heldBytes += bytes.length;
    return address;
  }

  /** Throws unless these are the bytes that the owner has put there. */
  get(address: number, length: number, owner: number): Uint8Array {
    const [file, slot] = this.#locate(address);
    const bytes = this.#held.get(address) ?? file.read(slot, length);
    if (crc32(bytes, owner >>> 0) === file.sums[slot]) return bytes;
    throw new Error("a checksum does not match");
  }

  free(address: number): void {
    const [file, slot] = this.#locate(address);
    this.#forgetHeld(address);
    file.release(slot);
    if (!file.isEmpty) return;
    file.close();
    const number = Math.floor(address / slotsMax);
    this.#files.delete(number);
    const numbers = present(this.#classes.get(file.slotBytes), "a size class");
    numbers.splice(numbers.indexOf(number), 1);
  }

  close(): void {
    this.#cancelRetry?.();
    for (const file of this.#files.values()) file.close();
    this.#files.clear();
    this.#classes.clear();
    this.#held.clear();
  }

  #fileWithRoom(slotBytes: number): number {
    const numbers = this.#classes.getOrInsertComputed(slotBytes, () => []);
    for (const number of numbers) if (!this.#files.get(number)?.isFull) return number;
    this.#files.set(this.#nextNumber, new SlotFile(this.#dir, slotBytes));
    numbers.push(this.#nextNumber);
    return this.#nextNumber++;
  }

  #locate(address: number): [SlotFile, number] {
    const [file, slot] = [this.#files.get(Math.floor(address / slotsMax)), address % slotsMax];
    if (!file?.has(slot)) throw new Error(`address ${address} is not in use`);
    return [file, slot];
  }

  #write(address: number, bytes: Uint8Array): boolean {
    const [file, slot] = this.#locate(address);
    try {
      file.write(slot, bytes);
      return true;
    } catch {
      // The held bytes count toward the state's limit, and the disk monitor reports the cause.
      this.#retryAfter(retryMs);
      return false;
    }
  }

  #retryAfter(ms: number): void {
    this.#cancelRetry = this.#clock.after(ms, () => {
      this.#cancelRetry = undefined;
      const until = this.heldBytes - sliceBytes;
      for (const [address, bytes] of this.#held) {
        if (this.heldBytes <= until) return this.#retryAfter(0);
        if (!this.#write(address, bytes)) return;
        this.#forgetHeld(address);
      }
    });
  }

  #forgetHeld(address: number): void {
    this.heldBytes -= this.#held.get(address)?.length ?? 0;
    this.#held.delete(address);
  }
}

/** There are eight size classes per power of two, so a slot is at most an eighth larger than its item. */
function slotBytesFor(length: number): number {
  if (length <= slotBytesMin) return slotBytesMin;
  const step = 2 ** (28 - Math.clz32(length - 1));
  return Math.ceil(length / step) * step;
}
