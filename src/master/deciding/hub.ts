// Notifies listeners of a job's outcomes and its end, in order, once they are durable. A reader that
// falls behind continues from the archive (E1). The hub keeps only the latest small blocks, because most callers
// ask for a result soon after its job has ended.

import type { Effect } from "../../core/effect.ts";
import type { State } from "../../core/state.ts";
import type { JobNumber } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { outcomeCount } from "../../protocol/outcome-block.ts";
import type { Position } from "../../protocol/outcome-stream.ts";

export interface HubListener {
  readonly onBlock?: (at: Position, block: Uint8Array) => void;
  readonly onEnd?: (at: Position, state: "succeeded" | "failed" | "cancelled") => void;
  /** The job ended earlier, and its outcomes have now been deleted from the archive. */
  readonly onDeleted?: () => void;
  /** The task has new records of steps. */
  readonly onSteps?: (task: number) => void;
  /** An attempt of one of the job's tasks has begun, or has ended without an outcome. */
  readonly onAttempt?: () => void;
  /** The job may have become stuck, because it or a descendant is parked. */
  readonly onParking?: () => void;
  /** Notifications may have been missed. The listener must check the state and the archive. */
  readonly onMissed?: () => void;
}

/** A watcher is notified of every batch, after the batch is added to the archive. */
export interface HubWatcher {
  readonly onBatch: (effects: readonly Effect[]) => void;
  readonly onMissed: () => void;
}

/** It is notified of every batch before the archive is, so that it can still read the jobs that the batch deletes. */
export interface TenantWatcher {
  readonly readers: number;
  onBatch(state: State, index: number, effects: readonly Effect[]): void;
  onMissed(): void;
}

export interface RecentBlock extends Position {
  readonly block: Uint8Array;
}

const recentBlockBytesMax = 2 * limits.inlineBytesMax;
/** The hub keeps one to two times this much, which is at least half a second of small jobs. */
const recentBytesMax = 2 * 1024 * 1024;
const bytesPerBlock = 400;

export class OutcomeHub {
  readonly #watchers = new Set<HubWatcher>();
  readonly #listeners = new Map<JobNumber, Set<HubListener>>();
  /** Two generations. Dropping the older one at once is cheaper than dropping job by job. */
  #recent = new Map<JobNumber, RecentBlock[]>();
  #older = new Map<JobNumber, RecentBlock[]>();
  #recentBytes = 0;
  readonly #onListen: () => void;
  /** Set while anybody follows the jobs of a tenant. */
  tenants: TenantWatcher | undefined;

  /** `onListen` is called for each new listener, because the outcome that it waits for may have arrived already. */
  constructor(onListen = () => {}) {
    this.#onListen = onListen;
  }

  /** Returns a function that unsubscribes. */
  listen(job: JobNumber, listener: HubListener): () => void {
    const all = this.#listeners.get(job) ?? new Set();
    this.#listeners.set(job, all.add(listener));
    this.#onListen();
    return () => {
      all.delete(listener);
      if (all.size === 0 && this.#listeners.get(job) === all) this.#listeners.delete(job);
    };
  }

  hasListener(job: JobNumber): boolean {
    return this.#listeners.has(job);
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
    const listeners = this.#listeners.get(job);
    if (listeners) for (const listener of listeners) listener.onBlock?.(at, block);
  }

  steps(job: JobNumber, task: number): void {
    for (const listener of this.#listeners.get(job) ?? []) listener.onSteps?.(task);
  }

  attempt(job: JobNumber): void {
    const listeners = this.#listeners.get(job);
    if (listeners) for (const listener of listeners) listener.onAttempt?.();
  }

  parking(job: JobNumber): void {
    for (const listener of this.#listeners.get(job) ?? []) listener.onParking?.();
  }

  /** Keeps the block for a while, if it is small. */
  keep(job: JobNumber, { index, n }: Position, block: Uint8Array): void {
    if (block.length > recentBlockBytesMax || outcomeCount(block) > limits.smallJobTasksMax) return;
    this.#recentBytes += block.length + bytesPerBlock;
    if (this.#recentBytes > recentBytesMax) this.#age();
    // The block may be a view into a whole report or batch, which must not stay alive.
    const kept = { index, n, block: new Uint8Array(block) };
    const before = this.#recent.get(job);
    if (before) before.push(kept);
    else this.#recent.set(job, [kept]);
  }

  #age(): void {
    this.#older = this.#recent;
    this.#recent = new Map();
    this.#recentBytes = 0;
  }

  /** The blocks of a job that are still in memory, in their order. Any of its blocks may be missing. */
  recent(job: JobNumber): readonly RecentBlock[] {
    const [older, recent = []] = [this.#older.get(job), this.#recent.get(job)];
    return older ? [...older, ...recent] : recent;
  }

  end(job: JobNumber, at: Position, state: "succeeded" | "failed" | "cancelled"): void {
    const listeners = this.#listeners.get(job);
    if (listeners) for (const listener of [...listeners]) listener.onEnd?.(at, state);
  }

  deleted(job: JobNumber): void {
    this.#recent.delete(job);
    this.#older.delete(job);
    for (const listener of this.#listeners.get(job) ?? []) listener.onDeleted?.();
  }

  /** Called after a rebuild, because the batches that it replayed notified no listener. */
  missed(): void {
    this.#recent.clear();
    this.#older.clear();
    for (const watcher of this.#watchers) watcher.onMissed();
    this.tenants?.onMissed();
    for (const listeners of [...this.#listeners.values()]) {
      for (const listener of [...listeners]) listener.onMissed?.();
    }
  }

  /** The number of jobs that have listeners. */
  get size(): number {
    return this.#listeners.size;
  }
}
