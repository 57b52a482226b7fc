// A Bloom filter of the caller-supplied ids in an archive. Every enqueue must check whether its id already has a job,
// and a lookup in the archive means waiting for its thread. The filter avoids that for about 999 of 1,000 new ids
// (I2). It has no false negatives, and a false positive only costs the lookup.
//
// The filter is kept only in memory. It is built on first use and rebuilt when it is full. A Bloom filter cannot
// delete entries, so the ids of pruned jobs remain until the next rebuild.

import type { CallerRef } from "../../../protocol/apps/caller-id.ts";

export interface FilterBits {
  readonly bytes: Uint8Array;
  /** The number of ids that were added. */
  count: number;
}

const bytesPerId = 2;
const probes = 7;
const idsMin = 65_536;
/** A bit's index must fit into 32 bits. */
const bytesMax = 2 ** 29;

/** Creates an empty filter with capacity for 1.5 times this number of ids. */
export function createBits(ids: number): FilterBits {
  const size = Math.min(bytesMax, bytesPerId * Math.ceil(Math.max(idsMin, 1.5 * ids)));
  return { bytes: new Uint8Array(size), count: 0 };
}

export function addTo(bits: FilterBits, caller: CallerRef): void {
  if (!probe(bits.bytes, caller, true)) bits.count++;
}

/** Returns whether all bits of the id were set. With `sets`, they are set afterward. */
function probe(bytes: Uint8Array, { task, id }: CallerRef, sets: boolean): boolean {
  const first = hashOf(id, hashOf(task, 0x81_1c_9d_c5));
  const step = hashOf(id, hashOf(task, 0x9e_37_79_b1)) | 1;
  let wasSet = true;
  for (let i = 0; i < probes; i++) {
    const index = ((first + Math.imul(i, step)) >>> 0) % (8 * bytes.length);
    const byte = bytes[index >>> 3] ?? 0;
    const bit = 1 << (index & 7);
    if ((byte & bit) !== 0) continue;
    if (!sets) return false;
    bytes[index >>> 3] = byte | bit;
    wasSet = false;
  }
  return wasSet;
}

function hashOf(text: string, seed: number): number {
  let hash = seed;
  for (let i = 0; i < text.length; i++) {
    hash = Math.imul(hash ^ text.charCodeAt(i), 0x5b_d1_e9_95);
    hash ^= hash >>> 15;
  }
  hash = Math.imul(hash ^ text.length, 0x85_eb_ca_6b);
  return hash ^ (hash >>> 13);
}

export class IdFilter {
  readonly #read: () => Promise<FilterBits>;
  #bits: FilterBits | undefined;
  /** The ids that were added during a build. The build may miss them, so they are added to its result. */
  #meanwhile: CallerRef[] | undefined;
  #isDeferred = false;

  /** `read` returns a filter of all ids that were in the archive when it was called. */
  constructor(read: () => Promise<FilterBits>) {
    this.#read = read;
  }

  /** Call this after the id's job has been added to the archive. */
  add(caller: CallerRef): void {
    if (this.#bits) addTo(this.#bits, caller);
    this.#meanwhile?.push(caller);
    this.#buildIfNeeded();
  }

  /** True for every id until the first filter is built. */
  mayHave(caller: CallerRef): boolean {
    if (this.#bits) return probe(this.#bits.bytes, caller, false);
    this.#buildIfNeeded();
    return true;
  }

  /** No build starts until the result is disposed. */
  defer(): Disposable {
    this.#isDeferred = true;
    return { [Symbol.dispose]: () => void (this.#isDeferred = false) };
  }

  #buildIfNeeded(): void {
    const bits = this.#bits;
    const hasRoom = bits && (bits.count * bytesPerId < bits.bytes.length || isLargest(bits));
    if (hasRoom || this.#meanwhile || this.#isDeferred) return;
    const meanwhile: CallerRef[] = [];
    this.#meanwhile = meanwhile;
    this.#read().then(
      (built) => {
        for (const caller of meanwhile) addTo(built, caller);
        this.#bits = built;
        this.#meanwhile = undefined;
      },
      () => {
        // The archive reports its own errors. The old filter is still correct, and the next id retries the build.
        this.#meanwhile = undefined;
      },
    );
  }
}

function isLargest({ bytes }: FilterBits): boolean {
  return bytes.length === bytesMax;
}
