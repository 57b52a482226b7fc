// Wraps an object store to monitor a master's calls to it. It verifies the bytes that are transferred, and tracks
// which operations are failing (O9).

import { createHash } from "node:crypto";
import { asError } from "../../../lib/as-error.ts";
import type { Clock } from "../../../lib/clock.ts";
import { StoreUnavailable } from "../../../lib/objects/object-store.ts";
import type { GetOptions, ObjectBody, ObjectStore } from "../../../lib/objects/object-store.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Done, LocationCalls } from "./store-ports.ts";

type Verb = "put" | "get" | "list" | "delete";

/** A caller that still needs a failed call repeats it, so a failure older than this is not blocking anyone. */
const failureMs = 120_000;

export class MonitoredStore implements LocationCalls {
  readonly address: string;
  readonly graceMs: number;
  readonly #store: ObjectStore;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #failures = new Map<Verb, { readonly at: number; readonly error: StoreUnavailable }>();

  constructor(store: ObjectStore, graceMs: number, clock: Clock, signal: AbortSignal) {
    this.address = store.address;
    this.graceMs = graceMs;
    this.#store = store;
    this.#clock = clock;
    this.#signal = signal;
  }

  get failure(): StoreUnavailable | undefined {
    return [...this.#failures.values()].find(({ at }) => this.#clock.now() - at < failureMs)?.error;
  }

  get versioning(): ObjectStore["versioning"] {
    return this.#store.versioning;
  }

  put(key: string, { size, chunks }: ObjectBody, signal = this.#signal): Promise<void> {
    // A source that fails is not the store's fault, however the store reports it.
    let ofSource: unknown;
    const body = { size, chunks: onError(chunks, (error) => (ofSource = error)) };
    const putting = this.#store.put(key, body, signal).catch((error: unknown) => {
      throw ofSource ?? error;
    });
    return this.#watch("put", putting);
  }

  async get(key: string, { range, signal = this.#signal }: GetOptions) {
    const chunks = await this.#watch("get", this.#store.get(key, { range, signal }));
    return chunks && onError(chunks, (error) => signal.aborted || this.#failed("get", error));
  }

  touch(key: string, done: Done): void {
    settle(this.put(key, { size: 1, chunks: [Buffer.from("\n")] }), done);
  }

  exists(key: string, done: Done<boolean>): void {
    const poll = async () => {
      const chunks = await this.get(key, {});
      // Leaving the loop closes the response.
      for await (const _ of chunks ?? []) break;
      return chunks !== undefined;
    };
    settle(poll(), done);
  }

  list(prefix: string, done: Done<ReadonlySet<string>>): void {
    const collect = async () => {
      const keys = new Set<string>();
      for await (const { key } of this.#store.list(prefix, this.#signal)) keys.add(key);
      return keys;
    };
    settle(this.#watch("list", collect()), done);
  }

  delete(keys: readonly string[], done: Done): void {
    settle(this.#watch("delete", this.#store.delete(keys, this.#signal)), done);
  }

  async #watch<T>(verb: Verb, work: Promise<T>): Promise<T> {
    try {
      const result = await work;
      // A store that can be read may still refuse writes, or let them time out.
      for (const [other, { error }] of this.#failures) {
        const isBack = error.kind === "away" && other !== "put";
        if (other === verb || isBack) this.#failures.delete(other);
      }
      return result;
    } catch (error) {
      this.#failed(verb, error);
      throw error;
    }
  }

  #failed(verb: Verb, error: unknown): void {
    if (error instanceof StoreUnavailable)
      this.#failures.set(verb, { at: this.#clock.now(), error });
  }
}

export function settle<T>(work: Promise<T>, done: Done<T>): void {
  void work.catch(asError).then(done);
}

export async function* onError(
  chunks: ObjectBody["chunks"],
  notify: (error: unknown) => unknown,
): AsyncGenerator<Uint8Array> {
  try {
    yield* chunks;
  } catch (error) {
    await notify(error);
    throw error;
  }
}

/** Throws `payload_differs` instead of yielding the last chunk, so that a corrupt object is never delivered completely. */
export async function* checked(
  chunks: ObjectBody["chunks"],
  { hash, size }: { readonly hash?: string; readonly size: number },
  what: string,
): AsyncGenerator<Uint8Array> {
  const hasher = createHash("sha256");
  let left = size;
  let last: Uint8Array | undefined;
  for await (const chunk of chunks) {
    left -= chunk.length;
    if (left < 0) break;
    if (hash !== undefined) hasher.update(chunk);
    if (left > 0) yield chunk;
    else last ??= chunk;
  }
  if (left !== 0 || (hash !== undefined && hasher.digest("hex") !== hash)) {
    const wrong = left === 0 ? "SHA-256" : "size";
    throw new SkeinError("payload_differs", `${what} is corrupt: it has the wrong ${wrong}.`);
  }
  if (last) yield last;
}

export function isDamage(error: unknown): boolean {
  return error instanceof SkeinError && error.code === "payload_differs";
}
