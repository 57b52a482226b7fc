// The contract of an immutable object store. It is implemented by a PostgreSQL table and by a bucket.
//
// A store needs no conditional writes. A key is never reused, and the journal is the only index of keys, so a late
// put or delete from a deposed leader cannot affect a live object.
//
// Every call has a bounded duration, and none is retried. A call that fails rejects with `StoreUnavailable`.

/** Where an object is kept. A cluster may have both, either or neither. */
export type StoreLocation = "database" | "bucket";

export type ObjectStores = { readonly [Location in StoreLocation]?: ObjectStore | undefined };

export interface ObjectStore {
  /** Names the store in messages and in the journal. It contains no credentials. */
  readonly address: string;
  /** Set if the latest write showed that deleted objects remain as old versions. */
  readonly versioning?: Versioning | undefined;
  /**
   * Stores exactly `size` bytes, and resolves when they are durable. After a failure the key must not be used
   * again. `list` may then still show it, so that the partial upload can be deleted.
   */
  put(key: string, body: ObjectBody, signal?: AbortSignal): Promise<void>;
  /** Returns undefined if there is no such object. The caller verifies the hash of a complete read. */
  get(key: string, options?: GetOptions): Promise<AsyncIterable<Uint8Array> | undefined>;
  /** Yields every object whose key begins with the prefix. */
  list(prefix: string, signal?: AbortSignal): AsyncIterable<ListedObject>;
  /** Deletes the objects. A missing key is not an error. */
  delete(keys: readonly string[], signal?: AbortSignal): Promise<void>;
}

/** Old versions are `kept` unless a lifecycle rule is known to expire them. */
export type Versioning = "kept" | "expiring";

export const versionsAdvice = {
  why: "Deleted objects remain as old versions, so the bucket only grows, and deleted jobs are not erased.",
  todo: "Add a lifecycle rule that expires noncurrent versions, and let Skein's keys read the lifecycle rules. The leader checks again within an hour.",
};

export interface ObjectBody {
  readonly size: number;
  readonly chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

export interface GetOptions {
  /** The byte range from `start` (inclusive) to `end` (exclusive). */
  readonly range?: { readonly start: number; readonly end: number } | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface ListedObject {
  readonly key: string;
  readonly size: number;
}

/** The message says what happened and why, and contains no credentials. */
export class StoreUnavailable extends Error {
  override readonly name = "StoreUnavailable";
  readonly kind: "away" | "refused" | "full";
  /** The remedy, as a complete sentence. */
  readonly todo: string;

  constructor(kind: StoreUnavailable["kind"], message: string, todo: string) {
    super(message);
    this.kind = kind;
    this.todo = todo;
  }
}
