// An in-memory object store, whose calls a test can delay or fail.

import type { GetOptions, ListedObject, ObjectBody, ObjectStore } from "./object-store.ts";

type Verb = "put" | "get" | "list" | "delete";

export class MemoryStore implements ObjectStore {
  readonly address: string;
  readonly objects = new Map<string, Uint8Array>();
  /** Runs before each call takes effect. It may wait or throw. */
  before: (verb: Verb, key: string) => unknown = () => {};

  constructor(address = "s3://memory") {
    this.address = address;
  }

  async put(key: string, { size, chunks }: ObjectBody, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    await this.before("put", key);
    const all: Uint8Array[] = [];
    for await (const chunk of chunks) all.push(chunk);
    const bytes = Buffer.concat(all);
    if (bytes.length !== size) throw new Error(`${key} has ${bytes.length} bytes, not ${size}`);
    if (this.objects.has(key)) throw new Error(`${key} is used twice`);
    this.objects.set(key, bytes);
  }

  async get(key: string, { range }: GetOptions = {}) {
    await this.before("get", key);
    const bytes = this.objects.get(key)?.subarray(range?.start, range?.end);
    return bytes && inHalves(bytes);
  }

  async *list(prefix: string): AsyncGenerator<ListedObject> {
    await this.before("list", prefix);
    for (const [key, { length }] of this.objects) {
      if (key.startsWith(prefix)) yield { key, size: length };
    }
  }

  async delete(keys: readonly string[]): Promise<void> {
    await this.before("delete", keys[0] ?? "");
    for (const key of keys) this.objects.delete(key);
  }
}

async function* inHalves(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes.subarray(0, bytes.length >> 1);
  yield bytes.subarray(bytes.length >> 1);
}
