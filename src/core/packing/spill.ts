// The port through which the state keeps packed jobs outside its memory (A13). A master implements it with a scratch
// file. Its contents are derived: a snapshot has the same bytes, and addresses never leave the process.

import { present } from "../invariants.ts";

export interface Spill {
  /**
   * Copies the bytes, and returns their address, which is between 1 and 2^52. It never fails. `owner` is the number of
   * their job or page, by which `get` can tell that an address is stale.
   */
  put(bytes: Uint8Array, owner: number): number;
  /** The caller may keep the result, but must not change it. */
  get(address: number, length: number, owner: number): Uint8Array;
  free(address: number, length: number): void;
  /** The bytes that are not on disk. They count toward the state limit. */
  readonly heldBytes: number;
  /** Jobs that may run soon stay objects while all objects take less memory than this. */
  readonly objectBytesMax: number;
}

/** An in-memory spill for a state without a disk. By default, only jobs with long waits are packed into it. */
export class MemorySpill implements Spill {
  readonly objectBytesMax: number;
  heldBytes = 0;
  readonly #items = new Map<number, Uint8Array>();
  #last = 0;

  constructor(objectBytesMax = Infinity) {
    this.objectBytesMax = objectBytesMax;
  }

  put(bytes: Uint8Array): number {
    this.#items.set(++this.#last, new Uint8Array(bytes));
    this.heldBytes += bytes.length;
    return this.#last;
  }

  get(address: number): Uint8Array {
    return present(this.#items.get(address), "the bytes of a packed job");
  }

  free(address: number): void {
    this.heldBytes -= this.get(address).length;
    this.#items.delete(address);
  }
}

/** What a state knows about its packed jobs apart from the jobs themselves. It differs between masters. */
export interface Packing {
  readonly spill: Spill;
  /** The part of `State.bytes` that belongs to packed jobs. */
  bytes: number;
  /** The memory of all jobs that have ever been unpacked. A turn bounds its work by the growth of this. */
  unpackedBytes: number;
  /** The jobs that were unpacked last, oldest first, and the memory of each. */
  readonly recent: Map<number, number>;
  recentBytes: number;
  /** How many of the packed jobs are suspended. */
  suspended: number;
  /** The page at which the search for overlooked jobs has stopped, and when it may continue (see pack.ts). */
  readonly sweep: { page: number; nextTime: number };
  /** By kind, for started.ts. */
  readonly started: Map<object, number[]>;
}

export function createPacking(spill: Spill): Packing {
  return {
    spill,
    bytes: 0,
    unpackedBytes: 0,
    recent: new Map(),
    started: new Map(),
    recentBytes: 0,
    suspended: 0,
    sweep: { page: -1, nextTime: 0 },
  };
}

/** A job that a turn unpacks cannot be packed again before the next one. */
const unpackedBytesPerLoop = 4 * 1024 * 1024;

/** A loop that may leave work for the next turn stops once `unpackedBytes` exceeds this. */
export function unpackLimit({ unpackedBytes }: Packing): number {
  return unpackedBytes + unpackedBytesPerLoop;
}
