// Keeps the waiting jobs of one copy of the state on disk (P7): those of a loaded snapshot in its file, and all
// others in scratch files. Nothing here outlives the process, because snapshot and journal can rebuild it.

import { present } from "../../../core/invariants.ts";
import type { Spill } from "../../../core/packing/spill.ts";
import { createState, type State } from "../../../core/state.ts";
import { asError } from "../../../lib/as-error.ts";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import { keptBase, KeptRanges, type RangeSource } from "./kept-ranges.ts";
import { Scratch } from "./scratch.ts";
import { SpillFailure } from "./spill-failure.ts";

export interface SpillOptions {
  /** A folder on a real disk. The system's temporary folder may be memory. */
  readonly dir: string;
  /** Only the state that a master decides on needs more than the default. */
  readonly objectBytesMax?: number | undefined;
  readonly clock?: Clock | undefined;
}

export const objectBytesDefault = 8 * 2 ** 20;
/** Pages are mostly above this size, and bodies below it. Each kind has a cache, so bodies do not flush pages. */
const largeBytesMin = 8 * 1024;
const cacheBytes = { large: 4 * 2 ** 20, small: 2 ** 19 };

const spills = new WeakMap<State["jobs"], DiskSpill>();
const dropped = new FinalizationRegistry<DisposableStack>((files) => files.dispose());

export function emptyState(journalId: string, options: SpillOptions): State {
  return withDiskSpill(options, (spill) => createState(journalId, spill));
}

/** Builds a state on a spill of its own, which `closeState` closes. */
export function withDiskSpill(options: SpillOptions, build: (spill: DiskSpill) => State): State {
  const spill = new DiskSpill(options);
  try {
    const state = build(spill);
    spills.set(state.jobs, spill);
    return state;
  } catch (error) {
    spill[Symbol.dispose]();
    throw error;
  }
}

/** Frees the state's disk space without waiting for a garbage collection. Its waiting jobs become unreadable. */
export function closeState(state: State): void {
  spills.get(state.jobs)?.[Symbol.dispose]();
}

export class DiskSpill implements Spill, Disposable {
  readonly objectBytesMax: number;
  readonly #dir: string;
  readonly #clock: Clock;
  readonly #scratch: Scratch;
  readonly #files = new DisposableStack();
  readonly #large = new Cache(cacheBytes.large);
  readonly #small = new Cache(cacheBytes.small);
  #kept: KeptRanges | undefined;
  #last: Cached | undefined;

  constructor({ dir, objectBytesMax = objectBytesDefault, clock = systemClock }: SpillOptions) {
    this.objectBytesMax = objectBytesMax;
    this.#dir = dir;
    this.#clock = clock;
    this.#scratch = this.#files.adopt(new Scratch(dir, clock), close);
    dropped.register(this, this.#files);
  }

  get heldBytes(): number {
    return this.#scratch.heldBytes;
  }

  /** The size of the scratch files. */
  get fileBytes(): number {
    return this.#scratch.fileBytes;
  }

  /** Takes over a snapshot's file, so that ranges of it can serve as items. Call this at most once. */
  keepIn(source: RangeSource): Pick<KeptRanges, "keep" | "loaded"> {
    this.#kept = this.#files.adopt(new KeptRanges(source, this.#scratch, this.#clock), close);
    return this.#kept;
  }

  put(bytes: Uint8Array, owner: number): number {
    return this.#scratch.put(bytes, owner);
  }

  /** @throws SpillFailure */
  get(address: number, length: number, owner: number): Uint8Array {
    if (this.#last?.address === address && this.#last.owner === owner) return this.#last.bytes;
    const cache = this.#cacheFor(length);
    let item = cache.remove(address);
    if (item?.owner !== owner) item = { address, owner, bytes: this.#read(address, length, owner) };
    cache.add(item);
    this.#last = item;
    return item.bytes;
  }

  free(address: number, length: number): void {
    if (this.#last?.address === address) this.#last = undefined;
    this.#cacheFor(length).remove(address);
    if (address < keptBase) this.#scratch.free(address);
    else present(this.#kept, "a snapshot").free(address);
  }

  [Symbol.dispose](): void {
    this.#files.dispose();
  }

  #cacheFor(length: number): Cache {
    return length >= largeBytesMin ? this.#large : this.#small;
  }

  #read(address: number, length: number, owner: number): Uint8Array {
    if (this.#files.disposed) throw new Error("this copy of the state has been closed");
    try {
      if (address < keptBase) return this.#scratch.get(address, length, owner);
      return present(this.#kept, "a snapshot").get(address, length);
    } catch (cause) {
      throw new SpillFailure(this.#dir, asError(cause).message, cause);
    }
  }
}

/** This is not a closure, which would keep the spill from being collected. */
function close(files: { close(): void }): void {
  files.close();
}

interface Cached {
  readonly address: number;
  readonly owner: number;
  readonly bytes: Uint8Array;
}

/** Evicts the items that were added first. */
class Cache {
  readonly #items = new Map<number, Cached>();
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  add(item: Cached): void {
    if (item.bytes.length > this.#bytesMax / 4) return;
    this.#items.set(item.address, item);
    this.#bytes += item.bytes.length;
    if (this.#bytes <= this.#bytesMax) return;
    for (const address of this.#items.keys()) {
      this.remove(address);
      if (this.#bytes <= this.#bytesMax) return;
    }
  }

  remove(address: number): Cached | undefined {
    const item = this.#items.get(address);
    if (!item) return undefined;
    this.#items.delete(address);
    this.#bytes -= item.bytes.length;
    return item;
  }
}
