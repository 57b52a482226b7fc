// The reference engine, which keeps the journal in an array. Tests and the in-process cluster use it.
//
// A `MemoryStore` stands in for the disk, and a journal is one master's connection to it. Journals on the
// same store race as masters do on a real engine. Latency and faults are set per connection.

import { delay } from "../lib/abort.ts";
import { checkJournalId, decodeBatch, newJournalId } from "./batch.ts";
import { checkExpected, checkExtends, checkNext, gap, headOf, trimmedAway } from "./chain.ts";
import { foreignJournal, headWentBack } from "./chain.ts";
import { JournalHalt } from "./halt.ts";
import { emptyHead, readBytesDefault, type RefusalCode } from "./journal.ts";
import type {
  AppendResult,
  EncodedBatch,
  Head,
  Identity,
  Journal,
  JournalUsage,
  StoredBatch,
} from "./journal.ts";

export interface MemoryJournalOptions {
  /** The id to assign to a new store, or the id that an existing store must have. */
  readonly journalId?: string;
  /** A store to share with other journals. Default: a new store. */
  readonly store?: MemoryStore;
  /** The largest batch. Default: 4 MiB. */
  readonly batchBytesMax?: number;
  /** The journal's quota. Default: unlimited. */
  readonly bytesMax?: number;
  /** For tests: how long every call takes. Default: 0. */
  readonly latencyMs?: number;
}

/** A fault to inject into an append. */
export type MemoryFault =
  /** The batch is not stored, and the result is `unknown`. */
  | { readonly kind: "lose" }
  /** The batch is stored, and the result is `unknown`. */
  | { readonly kind: "lose_answer" }
  | { readonly kind: "refuse"; readonly code: RefusalCode }
  /** The disk fails, and this journal halts. */
  | { readonly kind: "fail" };

export class MemoryStore {
  readonly journalId: string;
  /** The first batch has index `trimmed` + 1. */
  readonly batches: EncodedBatch[] = [];
  head: Head = emptyHead;
  trimmed = 0;
  bytes = 0;
  /** For tests: another value makes this store a restored copy. */
  identity = "original";
  /** Called after every append through any journal. */
  readonly followers = new Set<() => void>();

  constructor(journalId: string = newJournalId()) {
    checkJournalId(journalId);
    this.journalId = journalId;
  }
}

/** Opens an in-memory journal, which is lost when the process exits. */
export async function openMemoryJournal(
  options: MemoryJournalOptions = {},
): Promise<MemoryJournal> {
  const store = options.store ?? new MemoryStore(options.journalId);
  if (options.journalId !== undefined && options.journalId !== store.journalId) {
    throw foreignJournal(options.journalId, store.journalId);
  }
  return new MemoryJournal(store, options);
}

export class MemoryJournal implements Journal {
  readonly engine = "memory";
  readonly journalId: string;
  readonly batchBytesMax: number;
  readonly inlineBytesMax = 16 * 1024;
  /** For tests: how long every call takes, half of it before and half after it does its work. */
  latencyMs: number;
  /** For tests: each append consumes the first fault. */
  readonly faults: MemoryFault[] = [];
  readonly #store: MemoryStore;
  readonly #bytesMax: number;
  readonly #follows = new Set<() => void>();
  #seen: number;
  #stopped: JournalHalt | undefined;

  constructor(store: MemoryStore, options: MemoryJournalOptions) {
    this.#store = store;
    this.journalId = store.journalId;
    this.batchBytesMax = options.batchBytesMax ?? 4 * 1024 * 1024;
    this.#bytesMax = options.bytesMax ?? Number.MAX_SAFE_INTEGER;
    this.latencyMs = options.latencyMs ?? 0;
    this.#seen = store.head.index;
  }

  async append(expected: number, batch: EncodedBatch): Promise<AppendResult> {
    checkExpected(expected, batch);
    return this.#after(() => {
      const fault = this.faults.shift();
      if (!fault) return this.#append(batch);
      if (fault.kind === "refuse") return refused(fault.code, "injected rejection");
      if (fault.kind === "fail") throw this.#stop(diskFailed());
      if (fault.kind === "lose_answer") this.#append(batch);
      return { kind: "unknown", cause: new Error("the response was lost") };
    });
  }

  read(index: number): Promise<StoredBatch | undefined> {
    return this.#after(() => {
      const { trimmed, head } = this.#store;
      return index <= trimmed || index > head.index ? undefined : this.#at(index);
    });
  }

  readAfter(index: number, limitBytes: number = readBytesDefault): Promise<StoredBatch[]> {
    return this.#after(() => this.#readAfter(index, limitBytes));
  }

  head(): Promise<Head> {
    return this.#after(() => {
      const { head } = this.#store;
      if (head.index < this.#seen) throw headWentBack(head.index, this.#seen);
      this.#seen = head.index;
      return head;
    });
  }

  trimmed(): Promise<number> {
    return this.#after(() => this.#store.trimmed);
  }

  trim(below: number): Promise<void> {
    return this.#after(() => {
      const store = this.#store;
      const count = Math.min(below, store.head.index) - 1 - store.trimmed;
      if (count <= 0) return;
      for (const { bytes } of store.batches.splice(0, count)) store.bytes -= bytes.length;
      store.trimmed += count;
    });
  }

  usage(): Promise<JournalUsage> {
    const { bytes } = this.#store;
    return this.#after(() => ({
      bytes,
      bytesMax: this.#bytesMax,
      diskFree: Number.MAX_SAFE_INTEGER,
    }));
  }

  async identity(): Promise<Identity> {
    return { store: this.#store.identity };
  }

  async verify(from?: number): Promise<void> {
    const { head, trimmed } = this.#store;
    let last = Math.max((from ?? 1) - 1, trimmed);
    while (last < head.index) {
      const batches = await this.readAfter(last);
      last = batches.at(-1)?.index ?? head.index;
    }
  }

  follow(notify: () => void): () => void {
    // The wrapper keeps two subscriptions with the same callback distinct.
    const own = () => queueMicrotask(() => this.#follows.has(own) && notify());
    this.#follows.add(own);
    this.#store.followers.add(own);
    return () => {
      this.#follows.delete(own);
      this.#store.followers.delete(own);
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const own of this.#follows) this.#store.followers.delete(own);
    this.#follows.clear();
    this.#stopped ??= new JournalHalt("engine_failed", {
      what: "the journal is closed",
      why: "its owner closed it",
      todo: "Reopen it",
    });
  }

  #append(batch: EncodedBatch): AppendResult {
    const store = this.#store;
    const size = batch.bytes.length;
    if (size > this.batchBytesMax) {
      return refused("too_large", `${size} bytes exceed the limit of ${this.batchBytesMax}`);
    }
    checkExtends(store.journalId, store.head, batch);
    if (store.head.index !== batch.index - 1 || store.head.term > batch.term) {
      return { kind: "conflict" };
    }
    if (store.bytes + size > this.#bytesMax) {
      return refused("no_space", `the quota of ${this.#bytesMax} bytes is exhausted`);
    }
    store.batches.push(batch);
    store.bytes += size;
    store.head = headOf(batch);
    this.#seen = batch.index;
    for (const notify of store.followers) notify();
    return { kind: "appended" };
  }

  #readAfter(index: number, limitBytes: number): StoredBatch[] {
    const { batches, trimmed, head, journalId } = this.#store;
    if (index < trimmed) throw trimmedAway(index + 1, trimmed);
    const before = batches[index - trimmed - 1];
    let previous = before ? headOf(before) : undefined;
    const found: StoredBatch[] = [];
    let size = 0;
    for (let next = index + 1; next <= head.index; next++) {
      const batch = this.#at(next);
      size += batch.bytes.length;
      if (found.length > 0 && size > limitBytes) break;
      // The predecessor of the oldest batch was trimmed, so that link cannot be checked.
      previous ??= index === 0 ? emptyHead : { ...emptyHead, index, hash: batch.previousHash };
      checkNext(journalId, previous, batch);
      found.push(batch);
      previous = headOf(batch);
    }
    return found;
  }

  /** The batch at an index that must exist. */
  #at(index: number): StoredBatch {
    const stored = this.#store.batches[index - this.#store.trimmed - 1];
    if (!stored) throw gap(index, undefined);
    return decodeBatch(stored.bytes, index);
  }

  /** Runs `work` atomically, halfway through the latency. */
  async #after<T>(work: () => T): Promise<T> {
    if (this.latencyMs > 0) await delay(this.latencyMs / 2);
    else await Promise.resolve();
    if (this.#stopped) throw this.#stopped;
    const result = work();
    if (this.latencyMs > 0) await delay(this.latencyMs / 2);
    return result;
  }

  #stop(halt: JournalHalt): JournalHalt {
    this.#stopped = halt;
    return halt;
  }
}

function refused(code: RefusalCode, why: string): AppendResult {
  return { kind: "refused", code, why };
}

function diskFailed(): JournalHalt {
  return new JournalHalt("fsync_failed", {
    what: "the append could not be made durable",
    why: "injected disk failure",
    todo: "Reopen the journal and verify it",
  });
}
