// The store, as the other parts of a master use it. It keeps immutable objects in the database or in a bucket, where
// they outlast every machine. Every master reads. Only the leader writes, through store-term.ts.
//
// A call rejects with `StoreUnavailable`, with the error of its source, or with a `SkeinError`: `not_leading`,
// `not_yet`, or `payload_differs` for damaged bytes. No call is retried here.

import { randomBytes } from "node:crypto";
import { setMaxListeners } from "node:events";
import { present } from "../../../core/invariants.ts";
import {
  isListed,
  storeLocations,
  type StoreLocation,
  type StoredObject,
} from "../../../core/store/list.ts";
import type { GetOptions, ObjectBody, ObjectStores } from "../../../lib/objects/object-store.ts";
import type { StoreUnavailable, Versioning } from "../../../lib/objects/object-store.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Done, StorePorts } from "./store-ports.ts";
import { StoreTerm } from "./store-term.ts";
import { checked, isDamage, onError, settle, MonitoredStore } from "./monitored-store.ts";

export interface StoreOptions extends Omit<
  StorePorts,
  "locations" | "random" | "checkpointKeys" | "refill"
> {
  readonly objects: ObjectStores;
  readonly graceMs?: Graces | undefined;
  readonly checkpointKeys: () => Promise<Iterable<string>>;
  readonly refill: (hash: string) => Promise<void>;
}

/** How long a key stays in the trash of each location. */
export type Graces = { readonly [Name in StoreLocation]?: number | undefined };

export interface StoreFacts {
  readonly locations: readonly LocationFacts[];
  readonly objects: number;
  /** The named payloads, other than blobs, that the store lacks. Undefined until this master leads and has listed. */
  readonly lacking: number | undefined;
  /** Set while another cluster uses the bucket. Its marker expires at this wall-clock time. */
  readonly sharedUntil: number | undefined;
}

export interface LocationFacts {
  readonly place: StoreLocation;
  readonly address: string;
  readonly graceMs: number;
  /** The size of the payloads, without checkpoints and trash. */
  readonly bytes: number;
  readonly trashKeys: number;
  readonly failure: StoreUnavailable | undefined;
  readonly versioning?: Versioning | undefined;
}

type Hashed = StoredObject & { readonly hash: string };
type Chunks = AsyncIterable<Uint8Array>;

const usualGraceMs = { database: limits.databaseTrashMs, bucket: limits.bucketTrashMs };

export class Store {
  readonly #options: StoreOptions;
  readonly #locations: { [Name in StoreLocation]?: MonitoredStore } = {};
  readonly #stop = new AbortController();
  #term: StoreTerm | undefined;

  constructor(options: StoreOptions) {
    this.#options = options;
    const { signal } = this.#stop;
    setMaxListeners(0, signal);
    for (const place of storeLocations) {
      const store = options.objects[place];
      const graceMs = options.graceMs?.[place] ?? usualGraceMs[place];
      if (store) this.#locations[place] = new MonitoredStore(store, graceMs, options.clock, signal);
    }
  }

  elected(): void {
    const { checkpointKeys, refill } = this.#options;
    this.deposed();
    if (this.#stop.signal.aborted) return;
    this.#term = new StoreTerm({
      ...this.#options,
      locations: this.#locations,
      random: () => randomBytes(8).toString("hex"),
      checkpointKeys: (done) => settle(checkpointKeys(), done),
      refill: (hash, done) => settle(refill(hash), done),
    });
  }

  deposed(): void {
    this.#term?.stop();
    this.#term = undefined;
  }

  stop(): void {
    this.deposed();
    this.#stop.abort();
  }

  // ── every master ───────────────────────────────────────────────────────────────────────

  /** On the leader, the entry may not be durable yet. It precedes every entry that is decided from now on. */
  find(hash: string): StoredObject | undefined {
    return this.#options.loop.peek(({ store }) => store.objects.get(hash));
  }

  has(hash: string): boolean {
    return this.find(hash) !== undefined;
  }

  /** Opens a payload, if the store has it. The leader removes a missing or damaged object from the journal's list. */
  async read(hash: string, options?: GetOptions): Promise<Chunks | undefined> {
    const found = this.find(hash);
    if (!found) return undefined;
    const object = { ...found, hash };
    const chunks = await this.readObject(object, options);
    if (chunks) return onError(chunks, (error) => isDamage(error) && this.#verify(object));
    await this.#verify(object);
    return undefined;
  }

  /** Opens any object. A complete read checks the SHA-256, and a partial read checks only the length. */
  async readObject(
    object: Hashed,
    { range, signal }: GetOptions = {},
  ): Promise<Chunks | undefined> {
    const place = this.#place(object.place);
    const part = range && range.end - range.start < object.size ? range : undefined;
    const chunks = await place.get(object.key, { range: part, signal });
    const expected = part ? { size: part.end - part.start } : object;
    return chunks && checked(chunks, expected, `The object ${object.key} in ${place.address}`);
  }

  /**
   * The object may be the last copy, and the network may have caused the error, so only a second bad read counts as
   * damage.
   */
  async #verify(object: Hashed): Promise<void> {
    const { place, key } = object;
    if (!this.#term || !this.#options.loop.peek(({ store }) => isListed(store, key))) return;
    try {
      const chunks = await this.readObject(object);
      for await (const _ of chunks ?? []);
      if (chunks) return;
    } catch (error) {
      if (!isDamage(error)) return;
    }
    await this.#ask((term, done) => term.change({ kind: "missing", place, keys: [key] }, done));
  }

  facts(): StoreFacts {
    const term = this.#term;
    return this.#options.loop.peek(({ store }) => ({
      locations: storeLocations
        .filter((place) => this.#locations[place])
        .map((place) => {
          const { address, graceMs, failure, versioning } = this.#place(place);
          const [bytes, trashKeys] = [store.bytes[place], store.trash[place].size];
          return { place, address, graceMs, failure, versioning, bytes, trashKeys };
        }),
      objects: store.objects.size,
      lacking: term?.upkeep.get("database")?.hasListed === false ? undefined : term?.lacking,
      sharedUntil: term?.upkeep.get("bucket")?.markers?.sharedUntil,
    }));
  }

  // ── the leader ─────────────────────────────────────────────────────────────────────────

  /** Resolves once the store has the payload in any location, and the journal says so. The bytes are checked. */
  secure(
    payload: Omit<Hashed, "key">,
    open: (signal: AbortSignal) => Promise<ObjectBody["chunks"] | undefined>,
  ): Promise<void> {
    const { hash, place, size } = payload;
    const { signal } = this.#stop;
    // The source opens only when the store begins to read, so an upload that waits holds no file.
    async function* chunks() {
      const source = await open(signal);
      if (!source) throw new SkeinError("payload_missing", `No copy of ${hash} can be read.`);
      yield* checked(source, payload, `The copy of ${hash}`);
    }
    const put = (key: string, done: Done) =>
      settle(this.#place(place).put(key, { size, chunks: chunks() }), done);
    return this.#ask((term, done) => term.secure({ hash, place, size, put }, done));
  }

  /**
   * Stores an object that the journal does not list, and returns its new key. `name` is its hash or any word. The
   * key counts as work in progress until `release`, `discard` or the end of the term.
   */
  upload(
    place: StoreLocation,
    name: string,
    body: ObjectBody,
    signal?: AbortSignal,
  ): Promise<string> {
    const put = (key: string, done: Done) =>
      settle(this.#place(place).put(key, body, signal), done);
    return this.#ask((term, done) =>
      term.upload({ hash: name, place, size: body.size, put }, done),
    );
  }

  /** From now on, only a checkpoint's row protects these keys. */
  release(keys: readonly string[]): void {
    for (const key of keys) this.#term?.working.delete(key);
  }

  /** Moves keys to the trash. If that fails, the next listing does it. */
  discard(place: StoreLocation, keys: readonly string[]): Promise<void> {
    this.release(keys);
    return this.#ask((term, done) => term.change({ kind: "discarded", place, keys }, done));
  }

  #ask<T = void>(begin: (term: StoreTerm, done: Done<T>) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      if (!this.#term) throw new SkeinError("not_leading", "This master is not the leader.");
      begin(this.#term, (result) => (result instanceof Error ? reject(result) : resolve(result)));
    });
  }

  #place(place: StoreLocation): MonitoredStore {
    return present(this.#locations[place], `the ${place}`);
  }
}

/** A master without the cluster's bucket would consider its objects lost, so it refuses to start, or halts (O8). */
export function checkBucket(
  recorded: string | null,
  objects: ObjectStores,
): SkeinError | undefined {
  if (recorded === null || recorded === objects.bucket?.address) return undefined;
  const own = objects.bucket ? `is configured with ${objects.bucket.address}` : "has no --store";
  const message = `The cluster stores data in ${recorded}, but this master ${own}.`;
  return new SkeinError("usage", message, {
    hint: "Configure that bucket on every master, with --store or SKEIN_STORE.",
  });
}
