// Notifies listeners of a job's outcomes and its end, in order, once they are durable. The hub stores
// nothing: a reader that falls behind continues from the archive (E1).

import type { Effect } from "../../core/effect.ts";
import type { JobNumber } from "../../protocol/ids.ts";
import type { Position } from "../../protocol/outcome-stream.ts";

export interface HubListener {
  readonly onBlock?: (at: Position, block: Uint8Array) => void;
  readonly onEnd?: (at: Position, state: "succeeded" | "failed" | "cancelled") => void;
  /** Notifications may have been missed. The listener must check the state and the archive. */
  readonly onMissed?: () => void;
}

/** A watcher is notified of every batch, after the batch is added to the archive. */
export interface HubWatcher {
  readonly onBatch: (effects: readonly Effect[]) => void;
  readonly onMissed: () => void;
}

export class Hub {
  readonly #watchers = new Set<HubWatcher>();
  readonly #listeners = new Map<JobNumber, Set<HubListener>>();

  /** Returns a function that unsubscribes. */
  listen(job: JobNumber, listener: HubListener): () => void {
    const all = this.#listeners.get(job) ?? new Set();
    this.#listeners.set(job, all.add(listener));
    return () => {
      all.delete(listener);
      if (all.size === 0 && this.#listeners.get(job) === all) this.#listeners.delete(job);
    };
  }

  /** Returns a function that unsubscribes. */
  watch(watcher: HubWatcher): () => void {
    this.#watchers.add(watcher);
    return () => void this.#watchers.delete(watcher);
  }

  get watched(): number {
    return this.#watchers.size;
  }

  batch(effects: readonly Effect[]): void {
    for (const watcher of this.#watchers) watcher.onBatch(effects);
  }

  block(job: JobNumber, at: Position, block: Uint8Array): void {
    for (const listener of this.#listeners.get(job) ?? []) listener.onBlock?.(at, block);
  }

  end(job: JobNumber, at: Position, state: "succeeded" | "failed" | "cancelled"): void {
    for (const listener of [...(this.#listeners.get(job) ?? [])]) listener.onEnd?.(at, state);
  }

  /** Called after a rebuild, whose batches notified nobody. */
  missed(): void {
    for (const watcher of this.#watchers) watcher.onMissed();
    for (const listeners of [...this.#listeners.values()]) {
      for (const listener of [...listeners]) listener.onMissed?.();
    }
  }

  /** The number of jobs that have listeners. */
  get size(): number {
    return this.#listeners.size;
  }
}
