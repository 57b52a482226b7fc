// Moves payloads between a master's disk and the store. On PostgreSQL the store replaces the second master (O2), and
// the disk is only a cache (O3).

import { setTimeout as delay } from "node:timers/promises";
import { isBlob } from "../../../core/data/users.ts";
import type { Log } from "../../../lib/log.ts";
import { StoreUnavailable } from "../../../lib/objects/object-store.ts";
import type { PayloadStore } from "../../../payloads/payload-store.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { Store } from "../../storage/store/store.ts";
import { isDamage } from "../../storage/store/monitored-store.ts";

export interface StoredPayloadsOptions {
  readonly loop: Loop;
  readonly log: Log;
  readonly payloads: PayloadStore;
  readonly store: () => Store;
  /** The store has a database. Otherwise it is only for blobs. */
  readonly keepsAll: boolean;
  readonly isBlob: (hash: string) => boolean;
}

/** A waiting report retries immediately, so a failure is delayed by this long to avoid a busy loop. */
const failureMs = 500;

export class StoredPayloads {
  readonly keepsAll: boolean;
  readonly #options: StoredPayloadsOptions;
  readonly #fetching = new Map<string, Promise<void>>();

  constructor(options: StoredPayloadsOptions) {
    this.#options = options;
    this.keepsAll = options.keepsAll;
  }

  /** Whether the store has the payload, and no master need keep it. */
  has(hash: string): boolean {
    return this.keepsAll && this.#options.store().has(hash);
  }

  /** Whether the payload must be in the store before an entry names it. Blobs have their own plan. */
  wants(hash: string, bundle?: string): boolean {
    return this.keepsAll && (hash === bundle || !this.#options.isBlob(hash));
  }

  /** Stores this disk's copy, unless the store has the payload. Without a sound copy, the payload stays missing. */
  async secure(hash: string): Promise<void> {
    const { payloads, store, loop } = this.#options;
    const size = store().find(hash)?.size ?? payloads.size(hash);
    if (size === undefined || (!loop.leads && this.has(hash))) return;
    const open = async () => (await payloads.read(hash))?.stream;
    try {
      await store().secure({ hash, size, place: "database" }, open);
    } catch (error) {
      if (isDamage(error)) await payloads.verify(hash);
      if (!payloads.has(hash)) return;
      if (loop.leads) await delay(failureMs, undefined, { ref: false });
      throw forCaller(error);
    }
  }

  /** Copies a payload from the store to this disk. Blobs are left out, because they may be larger than the disk. */
  async fetch(hash: string): Promise<void> {
    const { payloads, store } = this.#options;
    const size = store().find(hash)?.size ?? Infinity;
    if (payloads.has(hash) || size > limits.payloadBytesMax || !this.wants(hash)) return;
    const fetching =
      this.#fetching.get(hash) ??
      this.#fetch(hash, size).finally(() => this.#fetching.delete(hash));
    this.#fetching.set(hash, fetching);
    await fetching;
  }

  async #fetch(hash: string, bytes: number): Promise<void> {
    const { payloads, store, loop, log } = this.#options;
    const reading = new AbortController();
    try {
      const chunks = await store().read(hash, { signal: reading.signal });
      if (!chunks) return;
      await payloads.put(hash, chunks, { maxBytes: bytes, bytes });
      const wasFreed = !this.has(hash) && !loop.peek((state) => state.payloads.has(hash));
      if (wasFreed) await payloads.delete([hash]);
    } catch (error) {
      reading.abort();
      if (!isDamage(error)) throw forCaller(error);
      log.warn("store returned a corrupt payload", { hash });
      // The leader has read it again. If it is still listed, the next read will do.
      if (loop.leads && this.has(hash)) throw stalled(`Payload ${hash} was corrupted in transit.`);
    }
  }

  /** Deletes the cached payloads that exceed the limit, least recently requested first. */
  async evict(askedAt: ReadonlyMap<string, number>): Promise<void> {
    const { payloads } = this.#options;
    if (payloads.usage().bytes <= limits.payloadCacheBytesMax) return;
    // Until its entry is durable, an object may still become a leftover.
    const cached = await readState(this.#options, (state) =>
      [...payloads.hashes()].filter(
        (hash) => state.store.objects.has(hash) && (this.keepsAll || isBlob(state, hash)),
      ),
    );
    const oldestFirst = cached.toSorted((a, b) => (askedAt.get(a) ?? 0) - (askedAt.get(b) ?? 0));
    let room: number = limits.payloadCacheBytesMax;
    await payloads.delete(
      oldestFirst.toReversed().filter((hash) => (room -= payloads.size(hash) ?? 0) < 0),
    );
  }
}

function forCaller(error: unknown): unknown {
  return error instanceof StoreUnavailable ? stalled(error.message, error.todo) : error;
}

function stalled(message: string, hint = "Retry."): SkeinError {
  return new SkeinError("stalled", message, { hint, retryAfter: 1 });
}
