// Collects the changes of the jobs of all followed tenants at the leader. Nothing here runs while nobody follows.
//
// The readers of a tenant share one log, and each has only a position in it. The logs are bounded together, and a
// reader that has lost its position catches up from the archive.

import type { Effect } from "../../../core/effect.ts";
import type { State, WatchedJobs } from "../../../core/state.ts";
import { limits } from "../../../protocol/limits.ts";
import type { TenantWatcher } from "../../deciding/hub.ts";
import type { JobRow } from "../../storage/archive/archive.ts";
import type { TenantJobs, TenantJobsQuery } from "../../storage/archive/tenant-jobs.ts";
import type { Master } from "../../wiring/parts.ts";
import { snapshotOf, snapshotOfRow, type JobSnapshot } from "./job-snapshots.ts";

/** The newest state of a job. All its offsets in the log refer to it, so no reader gets an older one. */
export interface LoggedJob {
  snapshot: JobSnapshot;
  /** The batch that has deleted the job, and its last row. */
  deleted?: Deletion | undefined;
  lastOffset: number;
}

interface Deletion extends Pick<JobRow, "ended" | "endedIndex"> {
  readonly index: number;
}

export interface FeedReader {
  /** The next offset that it will read. */
  readonly offset: number;
  wake(): void;
  stop(): void;
}

const bytesPerChange = 1_000;
const changesAtOnce = { min: 10, max: 500 };

export class TenantLog {
  readonly readers = new Set<FeedReader>();
  readonly #byNumber = new Map<number, LoggedJob>();
  readonly #entries: LoggedJob[] = [];
  /** For each entry, the last batch whose changes all precede it. */
  readonly #batches: number[] = [];
  /** The offset of the first entry. */
  start = 0;

  get end(): number {
    return this.start + this.#entries.length;
  }

  at(offset: number): LoggedJob | undefined {
    return this.#entries[offset - this.start];
  }

  batchBefore(offset: number): number | undefined {
    return this.#batches[offset - this.start];
  }

  append(snapshot: JobSnapshot, batch: number, deleted?: Deletion): void {
    const now = { snapshot, deleted, lastOffset: this.end };
    const entry = Object.assign(this.#byNumber.get(snapshot.number) ?? now, now);
    this.#byNumber.set(snapshot.number, entry);
    this.#entries.push(entry);
    this.#batches.push(batch);
  }

  /** Returns the number of entries that it has dropped. */
  dropBefore(offset: number): number {
    const dropped = this.#entries.splice(0, Math.max(0, offset - this.start));
    for (const { snapshot, lastOffset } of dropped)
      if (lastOffset < offset) this.#byNumber.delete(snapshot.number);
    this.#batches.splice(0, dropped.length);
    this.start += dropped.length;
    return dropped.length;
  }
}

export class TenantFeeds implements TenantWatcher {
  readonly #master: Master;
  readonly #watched: WatchedJobs;
  readonly #logs = new Map<string, TenantLog>();
  #entries = 0;
  #lastPage: Promise<unknown> = Promise.resolve();
  readers = 0;

  /** Returns the feeds of this master, which exist from its first reader to its last. */
  static of(master: Master): TenantFeeds {
    const { tenants } = master.hub;
    return tenants instanceof TenantFeeds ? tenants : new TenantFeeds(master);
  }

  private constructor(master: Master) {
    this.#master = master;
    this.#watched = master.loop.peek(({ kinds }) => kinds.watched);
    master.hub.tenants = this;
    master.sessions.hints.onProgress = (state, job) => this.#onProgress(state, job);
  }

  get #changesMax(): number {
    const { bytes, heapBytes } = this.#master.memory.own;
    return (Math.min(bytes, heapBytes) * limits.followedShare) / bytesPerChange;
  }

  /** The most changes in one write. A slow reader holds them in memory. */
  get changesAtOnce(): number {
    const share = Math.floor(this.#changesMax / this.readers);
    return Math.max(changesAtOnce.min, Math.min(changesAtOnce.max, share));
  }

  /** The log lacks the changes of a batch that is already in flight. */
  join(tenant: string, reader: FeedReader): TenantLog {
    const log = this.#logs.getOrInsertComputed(tenant, () => new TenantLog());
    log.readers.add(reader);
    this.#watched.tenants.add(tenant);
    this.readers++;
    return log;
  }

  leave(tenant: string, reader: FeedReader): void {
    const log = this.#logs.get(tenant);
    if (!log?.readers.delete(reader)) return;
    this.readers--;
    if (log.readers.size > 0) return;
    this.#entries -= log.dropBefore(log.end);
    this.#logs.delete(tenant);
    this.#watched.tenants.delete(tenant);
    if (this.readers > 0) return;
    this.#watched.changed = new Set();
    this.#master.hub.tenants = this.#master.sessions.hints.onProgress = undefined;
  }

  /** After a failover, all readers return at once. The archive gets one page at a time, so that results do not wait behind them. */
  page(query: TenantJobsQuery): Promise<TenantJobs> {
    const page = this.#lastPage.then(() => this.#master.archive.tenantJobs(query));
    // Its reader gets the error.
    this.#lastPage = page.catch(() => {});
    return page;
  }

  onBatch(state: State, index: number, effects: readonly Effect[]): void {
    const { changed } = this.#watched;
    if (changed.size > 0) {
      this.#watched.changed = new Set();
      this.#append(state, changed);
    }
    const deleted = effects.filter((one) => one.kind === "deleted").map(({ job }) => job);
    if (deleted.length > 0) this.#appendDeleted(deleted, index).catch(() => this.onMissed());
  }

  /** The readers resume from their cursors. */
  onMissed(): void {
    for (const [tenant, { readers }] of this.#logs) {
      for (const reader of readers) {
        this.leave(tenant, reader);
        reader.stop();
      }
    }
  }

  /** Skips a job in `changed`, because its change is not durable yet. That job's batch will deliver the progress too. */
  #onProgress(state: State, job: number): void {
    if (!this.#watched.changed.has(job)) this.#append(state, [job]);
  }

  #append(state: State, numbers: Iterable<number>): void {
    const grown = new Set<TenantLog>();
    for (const number of numbers) {
      const job = state.jobs.peek(number);
      const log = this.#logs.get(job?.spec.tenant ?? "");
      if (!job || !log) continue;
      log.append(snapshotOf(this.#master, job), this.#master.archive.added);
      this.#entries++;
      grown.add(log);
    }
    this.#announce(grown);
  }

  /** Only the archive knows the tenant of a retired job. This read precedes the batch that removes the rows. */
  async #appendDeleted(numbers: readonly number[], index: number): Promise<void> {
    const grown = new Set<TenantLog>();
    for (const row of await this.#master.archive.jobRows(numbers)) {
      const snapshot = snapshotOfRow(row);
      const log = this.#logs.get(snapshot.tenant ?? "");
      if (!log) continue;
      log.append(snapshot, this.#master.archive.added, {
        index,
        ended: row.ended,
        endedIndex: row.endedIndex,
      });
      this.#entries++;
      grown.add(log);
    }
    this.#announce(grown);
  }

  #announce(grown: ReadonlySet<TenantLog>): void {
    for (const log of grown) {
      const offsets = log.readers.values().map(({ offset }) => offset);
      // A reader before the start no longer needs the log.
      const needed = offsets.filter((offset) => offset >= log.start);
      this.#entries -= log.dropBefore(needed.reduce((a, b) => Math.min(a, b), log.end));
      for (const reader of log.readers) reader.wake();
    }
    while (this.#entries > this.#changesMax) {
      const longest = this.#logs
        .values()
        .reduce((a, b) => (a.end - a.start > b.end - b.start ? a : b));
      // Drop only half of the log. Dropping all of it would penalize every reader of the tenant for the slowest reader.
      this.#entries -= longest.dropBefore(Math.ceil((longest.start + longest.end) / 2));
    }
  }
}
