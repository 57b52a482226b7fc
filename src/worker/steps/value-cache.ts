// Keeps the separately stored values that the replays of this process have loaded. A line names its value by a hash, so
// an entry is never stale.
//
// Only idle entries are evicted, and a full cache rejects new ones. A replay reads its values in order, so LRU eviction
// would drop each value of an oversized history just before it is needed.

import { setTimeout } from "node:timers";
import { inRootContext } from "../../lib/root-context.ts";
import { limits } from "../../protocol/limits.ts";

interface Entry {
  readonly json: string;
  isUsed: boolean;
}

/** An entry's objects and its line. */
const entryBytes = 256;

export class ValueCache {
  readonly #entries = new Map<string, Entry>();
  readonly #bytesMax: number;
  readonly #idleMs: number;
  #bytes = 0;

  constructor(bytesMax: number = limits.stepCacheBytesMax, idleMs: number = limits.stepCacheMs) {
    this.#bytesMax = bytesMax;
    this.#idleMs = idleMs;
  }

  async load(line: string, download: () => Promise<string>): Promise<string> {
    const known = this.#entries.get(line);
    if (known) known.isUsed = true;
    return known?.json ?? this.#keep(line, await download());
  }

  #keep(line: string, json: string): string {
    const bytes = entryBytes + json.length;
    if (this.#entries.has(line) || this.#bytes + bytes > this.#bytesMax) return json;
    if (this.#entries.size === 0) this.#evictLater();
    this.#entries.set(line, { json, isUsed: true });
    this.#bytes += bytes;
    return json;
  }

  #evictLater(): void {
    // A timer keeps its async context, which must not be that of an attempt.
    inRootContext(() => setTimeout(() => this.#evictIdle(), this.#idleMs).unref());
  }

  #evictIdle(): void {
    for (const [line, entry] of this.#entries) {
      if (!entry.isUsed) {
        this.#entries.delete(line);
        this.#bytes -= entryBytes + entry.json.length;
      }
      entry.isUsed = false;
    }
    if (this.#entries.size > 0) this.#evictLater();
  }
}
