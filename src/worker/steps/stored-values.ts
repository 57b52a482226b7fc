// Loads the separately stored values of one attempt's steps, with few requests.
//
// - A value is delivered from its record, but one that the attempt has just stored is not downloaded.
// - A replay needs its values one after the other, so the small ones are downloaded ahead, many per request.

import { limits } from "../../protocol/limits.ts";
import type { StoredPayload } from "../../protocol/model.ts";
import type { ValueCache } from "./value-cache.ts";

export interface Downloads {
  one(payload: StoredPayload): Promise<string>;
  /** Returns the JSON by hash. It is only a shortcut, so it may omit any value, and never rejects. */
  many(payloads: readonly StoredPayload[]): Promise<ReadonlyMap<string, string>>;
}

const aheadBytesMax = 512 * 1_024;

export class StoredValues {
  readonly #cache: ValueCache;
  readonly #downloads: Downloads;
  readonly #written = new Map<string, string>();
  /** What the last shared request has asked for, by hash. The values that it has omitted are undefined. */
  #ahead = new Map<string, string | undefined>();

  constructor(cache: ValueCache, downloads: Downloads) {
    this.#cache = cache;
    this.#downloads = downloads;
  }

  noteWritten(line: string, json: string): void {
    this.#written.set(line, json);
  }

  /** `following` are the lines that will probably be loaded next. */
  async load(line: string, following: Iterable<string> = []): Promise<string> {
    const written = this.#written.get(line);
    this.#written.delete(line);
    return written ?? this.#cache.load(line, () => this.#download(payloadOf(line), following));
  }

  async #download(payload: StoredPayload, following: Iterable<string>): Promise<string> {
    if (isSmall(payload) && !this.#ahead.has(payload.hash)) {
      const batch = batchOf(payload, following);
      const found = batch.length > 1 ? await this.#downloads.many(batch) : undefined;
      this.#ahead = new Map(batch.map(({ hash }) => [hash, found?.get(hash)]));
    }
    return this.#ahead.get(payload.hash) ?? this.#downloads.one(payload);
  }
}

function batchOf(first: StoredPayload, following: Iterable<string>): StoredPayload[] {
  const batch = [first];
  let bytes = first.size;
  for (const line of following) {
    const payload = payloadOf(line);
    if (!isSmall(payload)) continue;
    bytes += payload.size;
    if (bytes > aheadBytesMax || batch.push(payload) === limits.smallPayloadsMax) break;
  }
  return batch;
}

function payloadOf(line: string): StoredPayload {
  const { stored }: { stored: StoredPayload } = JSON.parse(line.slice(1));
  return stored;
}

function isSmall({ size }: StoredPayload): boolean {
  return size <= limits.blobBytesAbove;
}
