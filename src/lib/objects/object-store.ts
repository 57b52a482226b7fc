// The contract of a store of immutable objects, which a table in PostgreSQL and a bucket both meet.
//
// A store needs no conditional writes, because a key is never used twice and the journal lists the keys.
// Every call ends, and none is retried. A call that fails rejects with `StoreUnavailable`.

/** Where an object is kept. A cluster has both places, one, or none. */
export type StorePlace = "database" | "bucket";

export type ObjectStores = { readonly [Place in StorePlace]?: ObjectStore | undefined };

export interface ObjectStore {
  /** Names the store in messages and in the journal. It has no password or key. */
  readonly address: string;
  /**
   * Stores exactly `size` bytes, and resolves when they are durable. After a failure the key must not be used
   * again. `list` may then still show it, so that its remains can be deleted.
   */
  put(key: string, body: ObjectBody, signal?: AbortSignal): Promise<void>;
  /** Returns undefined if there is no such object. The caller checks the hash of a whole read. */
  get(key: string, options?: GetOptions): Promise<AsyncIterable<Uint8Array> | undefined>;
  /** Yields every object whose key begins with the prefix. */
  list(prefix: string, signal?: AbortSignal): AsyncIterable<ListedObject>;
  /** Deletes the objects. A missing key is not an error. */
  delete(keys: readonly string[], signal?: AbortSignal): Promise<void>;
}

export interface ObjectBody {
  readonly size: number;
  readonly chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

export interface GetOptions {
  /** The bytes from `start` up to, but without, `end`. */
  readonly range?: { readonly start: number; readonly end: number } | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface ListedObject {
  readonly key: string;
  readonly size: number;
}

/** The message says what happened and why, and has no password or key. */
export class StoreUnavailable extends Error {
  override readonly name = "StoreUnavailable";
  readonly kind: "away" | "refused" | "full";
  /** The remedy, as a whole sentence. */
  readonly todo: string;

  constructor(kind: StoreUnavailable["kind"], message: string, todo: string) {
    super(message);
    this.kind = kind;
    this.todo = todo;
  }
}
