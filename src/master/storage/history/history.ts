// A master's history (A6): its own copy of every batch that it applied, which outlives journal trims.
//
//     loop ──add(index, wall, batch)──▶ queue ──▶ <first>.plain ──sealed──▶ <first>-<last>-….gz
//
// Batches are written and synced about once a second. A crash may lose the rest, which a restart copies from the
// journal again. A trim waits for the history only while the journal has room (see snapshot-keeper.ts).
//
// - `add` never waits. If the write queue overflows, its batches are dropped, logged, and listed in `lacks`.
// - Indexes up to `added` are ignored. A gap starts a new segment.
// - Only whole batches are kept. Opening the history truncates a torn record at the end.
// - A plain segment is deleted only after its sealed copy is durable.
// - `read` yields every requested batch or throws HistoryGone.
// - Pruning follows reach.ts, and goes only up to a snapshot. If it needs a newer one, `wantsSnapshot` is set.

import { open, rm, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { writeAt } from "../../../lib/files/positioned.ts";
import { systemClock, type CancelTimer, type Clock } from "../../../lib/clock.ts";
import { silentLog, type Log } from "../../../lib/log.ts";
import { syncFolder } from "../../../lib/files/whole-file.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { diskError, type StoreError } from "../store-error.ts";
import { openFolder } from "./history-folder.ts";
import { HistoryGone } from "./history-gone.ts";
import { KeptSnapshots, listKept } from "./kept-snapshots.ts";
import type { KeptSnapshot, RecentSnapshot } from "./kept-snapshots.ts";
import { bytesOf, earliestPointInTime, gapsIn, planPruning, roomToKeep } from "./reach.ts";
import type { HistoryPoint, Holdings, Retention } from "./reach.ts";
import { headerBytes, plainName, readSegment, recordHeader, seal, takeRanges } from "./segment.ts";
import type { HistoryRecord, Segment } from "./segment.ts";

export type { HistoryRecord } from "./segment.ts";

export interface HistoryOptions {
  readonly dir: string;
  readonly journalId: string;
  readonly retain: Retention;
  /** Lists the snapshots from which the master starts, newest first. */
  readonly snapshots: () => Promise<readonly RecentSnapshot[]>;
  readonly clock?: Clock;
  /** The time by which batches expire (T4). The default is that of `clock`. */
  readonly retentionClock?: Pick<Clock, "wall">;
  readonly log?: Log;
  /** The uncompressed size at which a segment is sealed. */
  readonly segmentBytes?: number;
  readonly segmentMs?: number;
  readonly queueBytesMax?: number;
}

export interface History {
  /** `bytes` is written later without being copied, so the caller must not change it. */
  add(index: number, wall: number, bytes: Uint8Array): void;
  readonly added: number;
  /** Writes the queued batches without a sync, so that the files have them. A failure only sets `failure`. */
  write(): Promise<void>;
  /** Batches up to this index survive a power failure, except those in `lacks`. */
  readonly durable: number;
  readonly queuedBytes: number;
  /** True if a new snapshot would allow old batches to be pruned, or would cover a gap. */
  readonly wantsSnapshot: boolean;
  /** Set while writes to the disk are failing. */
  readonly failure: StoreError | undefined;
  /** The missing ranges between the oldest kept batch and `added`. */
  lacks(): readonly { readonly first: number; readonly last: number }[];
  oldest(): HistoryPoint | undefined;
  /** The first point in time that can be rebuilt. */
  begins(): HistoryPoint | undefined;
  /** Yields the batches from … to, inclusive. `to` defaults to `added`. */
  read(from: number, to?: number): AsyncIterable<HistoryRecord>;
  /** The segment that holds a batch, for a reader in another thread. Its file may be gone by then. */
  segmentWith(index: number): Segment | undefined;
  /** Index of the last batch that was made at or before this wall clock. */
  at(wall: number): Promise<number>;
  flush(): Promise<void>;
  /** Copies those recent snapshots into the history that it should keep. `prune` starts this, too. */
  keepSnapshots(): Promise<void>;
  prune(): Promise<{ readonly segments: number; readonly bytes: number }>;
  /** True if this file of another history would fill a gap, or reach further back. */
  wants(file: Segment | KeptSnapshot): boolean;
  /**
   * Takes the parts of a verified file that this history lacks, and may move the file. Adopt a snapshot only after the
   * batches that follow it.
   */
  adopt(file: Segment | KeptSnapshot): Promise<void>;
  /** The disk space of segments and kept snapshots. */
  usage(): { readonly bytes: number; readonly bytesMax: number };
  /** True if the history covers less time than its retention asks for, because it has reached its size limit. */
  isCutBySize(): boolean;
  /** Set if old batches are kept until their space is needed. They can expire by age only if there is a kept snapshot. */
  readonly keptBySize: "setting" | "snapshot" | undefined;
  [Symbol.asyncDispose](): Promise<void>;
}

export async function openHistory(options: HistoryOptions): Promise<History> {
  const log = options.log ?? silentLog;
  try {
    const segments = await openFolder(options.dir, options.journalId, log);
    const kept = new KeptSnapshots(options.dir, await listKept(options.dir), log);
    const history = new DiskHistory(options, segments, kept, log);
    await history.prune();
    return history;
  } catch (cause) {
    throw diskError(cause, `The history in ${options.dir} cannot be opened`);
  }
}

export const segmentBytesDefault = 8 * 1024 * 1024;
const segmentMsDefault = 600_000;
const queueBytesDefault = 64 * 1024 * 1024;
const writeBytesMax = 1024 * 1024;
/** A write of many batches costs hardly more than a write of one, so they gather until either limit is reached. */
const gatherBytes = 256 * 1024;
/** This leaves time for the write and the sync to finish within a second. */
const gatherMs = 900;
const retryMs = 1_000;

class DiskHistory implements History {
  readonly #options: HistoryOptions;
  readonly #clock: Clock;
  readonly #log: Log;
  /** The segments in order. The last may still grow. The others are sealed or about to be. */
  #segments: Segment[];
  readonly #kept: KeptSnapshots;
  #recent: readonly RecentSnapshot[] = [];
  #keeping: Promise<void> = Promise.resolve();
  #handle: FileHandle | undefined;
  #openedAt = 0;
  #queue: HistoryRecord[] = [];
  /** Records that have left the queue but are not in the last segment yet. */
  #inFlight: readonly HistoryRecord[] = [];
  /** Set after a failed fsync, so that later records go into a new file. */
  #suspect = false;
  #cancelRetry: CancelTimer | undefined;
  #writing: Promise<void> | undefined;
  /** The batches up to this index are being written. Later ones are still gathering. */
  #writesUpTo = 0;
  #sealing: Promise<void> = Promise.resolve();
  #cancelSync: CancelTimer | undefined;
  #closed = false;
  #hasMadeRoom = false;
  added: number;
  durable: number;
  queuedBytes = 0;
  wantsSnapshot = false;
  failure: StoreError | undefined;

  constructor(options: HistoryOptions, segments: Segment[], kept: KeptSnapshots, log: Log) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#log = log;
    this.#segments = segments;
    this.#kept = kept;
    this.added = this.durable = segments.at(-1)?.last ?? 0;
    this.#openedAt = this.#clock.now();
    for (const segment of segments.slice(0, -1)) if (!segment.sealed) this.#sealLater(segment);
  }

  add(index: number, wall: number, bytes: Uint8Array): void {
    if (index <= this.added || this.#closed) return;
    this.added = index;
    this.#queue.push({ index, wall: Math.max(0, Math.round(wall)), bytes });
    this.queuedBytes += bytes.length + headerBytes;
    if (this.queuedBytes > (this.#options.queueBytesMax ?? queueBytesDefault)) this.#dropQueue();
    this.#cancelSync ??= this.#clock.after(gatherMs, () => {
      this.#cancelSync = undefined;
      void this.#writeAndSync();
    });
    // Until the first file is open, a new history would not know where it begins.
    if (this.queuedBytes >= gatherBytes || !this.#handle) void this.write();
  }

  write(): Promise<void> {
    this.#writesUpTo = this.added;
    // After a failed write, only the timer retries.
    if (!this.#cancelRetry) this.#writing ??= this.#writeAll();
    return this.#writing ?? Promise.resolve();
  }

  async #writeAndSync(): Promise<void> {
    await this.write();
    await this.#sync();
  }

  /** Drops the queued records, but not those in flight. */
  #dropQueue(): void {
    const [first] = this.#queue;
    const last = this.#queue.at(-1);
    this.#log.error("history: the disk cannot keep up; dropping batches", {
      first: first?.index,
      last: last?.index,
    });
    for (const record of this.#queue) this.queuedBytes -= record.bytes.length + headerBytes;
    this.#queue = [];
  }

  /** Writes the batches that are due. After a failure, retries a second later. */
  async #writeAll(): Promise<void> {
    // The caller of `add` finishes its turn first.
    await Promise.resolve();
    while ((this.#queue[0]?.index ?? Infinity) <= this.#writesUpTo) {
      this.#inFlight = this.#take();
      try {
        await this.#write(this.#inFlight);
        for (const { bytes } of this.#inFlight) this.queuedBytes -= bytes.length + headerBytes;
        this.#inFlight = [];
        this.#setFailure(undefined);
      } catch (cause) {
        this.#setFailure(diskError(cause, "History cannot be written"));
        // Put the records back at the front of the queue, where an overflow can drop them too.
        this.#queue = [...this.#inFlight, ...this.#queue];
        this.#inFlight = [];
        await this.#leave();
        this.#retryLater();
        break;
      }
    }
    this.#writing = undefined;
  }

  #retryLater(): void {
    if (this.#closed) return;
    this.#cancelRetry = this.#clock.after(retryMs, () => {
      this.#cancelRetry = undefined;
      void this.#writeAndSync();
    });
  }

  /** Takes up to about a megabyte of consecutive records from the queue. */
  #take(): HistoryRecord[] {
    const bytesMax = Math.min(writeBytesMax, this.#options.segmentBytes ?? segmentBytesDefault);
    let bytes = 0;
    let count = 0;
    for (const record of this.#queue) {
      const before = this.#queue[count - 1];
      if (before && record.index !== before.index + 1) break;
      if (bytes > 0 && bytes + record.bytes.length > bytesMax) break;
      bytes += record.bytes.length;
      count++;
    }
    return this.#queue.splice(0, count);
  }

  async #write(records: readonly HistoryRecord[]): Promise<void> {
    const [first] = records;
    if (!first) return;
    const segment = await this.#segmentFor(first);
    const handle = await this.#open(segment);
    const bytes = Buffer.concat(records.flatMap((each) => [recordHeader(each), each.bytes]));
    await writeAt(handle, bytes, segment.bytes);
    const walls = records.map(({ wall }) => wall);
    this.#replace(segment, {
      ...segment,
      last: records.at(-1)?.index ?? segment.last,
      wallMin: Math.min(segment.wallMin, ...walls),
      wallMax: Math.max(segment.wallMax, ...walls),
      bytes: segment.bytes + bytes.length,
    });
  }

  async #segmentFor(record: HistoryRecord): Promise<Segment> {
    const current = this.#segments.at(-1);
    if (current && !current.sealed && current.bytes > 0) {
      if (!this.#suspect && !this.#isDue(current) && record.index === current.last + 1) {
        return current;
      }
      await this.#leave();
      this.#sealLater(current);
    } else {
      await this.#leave();
      // An empty segment is left over from a failed write.
      if (current?.bytes === 0) this.#segments.pop();
    }
    const { index, wall } = record;
    const file = join(this.#options.dir, plainName(index));
    const span = { first: index, last: index - 1, wallMin: wall, wallMax: wall };
    const begun: Segment = { file, sealed: false, bytes: 0, ...span };
    this.#segments.push(begun);
    this.#openedAt = this.#clock.now();
    this.#suspect = false;
    return begun;
  }

  #isDue(segment: Segment): boolean {
    const age = this.#clock.now() - this.#openedAt;
    if (age >= (this.#options.segmentMs ?? segmentMsDefault)) return true;
    return segment.bytes >= (this.#options.segmentBytes ?? segmentBytesDefault);
  }

  async #open(segment: Segment): Promise<FileHandle> {
    if (this.#handle) return this.#handle;
    this.#handle = await open(segment.file, segment.bytes === 0 ? "w" : "r+");
    if (segment.bytes === 0) await syncFolder(this.#options.dir);
    return this.#handle;
  }

  /** Syncs and closes the current file. */
  async #leave(): Promise<void> {
    await this.#sync();
    const handle = this.#handle;
    this.#handle = undefined;
    await handle?.close().catch((cause: unknown) => {
      this.#setFailure(diskError(cause, "History cannot be written"));
    });
  }

  async #sync(): Promise<void> {
    const last = this.#segments.at(-1)?.last ?? 0;
    if (last <= this.durable) return;
    try {
      await this.#handle?.datasync();
      this.durable = Math.max(this.durable, last);
    } catch (cause) {
      // A second fsync of this file could succeed even though pages were lost.
      this.#suspect = true;
      this.#setFailure(diskError(cause, "History cannot be written"));
    }
  }

  #setFailure(failure: StoreError | undefined): void {
    if (failure && failure.message !== this.failure?.message) {
      this.#log.error("history: failed to write to disk", { cause: failure.message });
    }
    this.failure = failure;
  }

  #replace(old: Segment, by: Segment | undefined): void {
    const position = this.#segments.findIndex(({ file }) => file === old.file);
    if (position >= 0) this.#segments.splice(position, 1, ...(by ? [by] : []));
  }

  /** Seals segments one at a time in the background. */
  #sealLater(plain: Segment): void {
    this.#sealing = this.#sealing.then(async () => {
      try {
        this.#replace(plain, await seal(this.#options.dir, plain));
        await this.prune();
      } catch (cause) {
        // The segment stays plain and readable. The next open seals it.
        this.#setFailure(diskError(cause, `A history segment cannot be sealed`));
      }
    });
  }

  // ── reading ──────────────────────────────────────────────────────────────────────────────

  oldest(): HistoryPoint | undefined {
    const segment = this.#segments.find(({ bytes }) => bytes > 0);
    if (segment) return { index: segment.first, wall: segment.wallMin };
    const [waiting] = this.#waiting();
    return waiting && { index: waiting.index, wall: waiting.wall };
  }

  begins(): HistoryPoint | undefined {
    const { segments, kept, recent } = this.#holdings();
    return earliestPointInTime(segments, [...kept, ...recent]);
  }

  #holdings(): Holdings {
    const segments = this.#segments.filter(({ bytes }) => bytes > 0);
    return { segments, kept: this.#kept.all, recent: this.#recent };
  }

  /** The records that are not in a segment yet. */
  #waiting(): readonly HistoryRecord[] {
    return this.#inFlight.length === 0 ? this.#queue : [...this.#inFlight, ...this.#queue];
  }

  lacks(): readonly { first: number; last: number }[] {
    const written = this.#segments.filter(({ bytes }) => bytes > 0);
    const waiting = this.#waiting().map(({ index }) => ({ first: index, last: index }));
    const held = [...written, ...waiting, { first: this.added + 1, last: this.added }];
    return gapsIn(held, { first: held[0]?.first ?? 0, last: this.added });
  }

  async *read(from: number, to = this.added): AsyncGenerator<HistoryRecord, void, void> {
    const end = Math.min(to, this.added);
    let next = from;
    while (next <= end) {
      for (const record of await this.#recordsWith(next)) {
        if (record.index < next) continue;
        if (record.index > end) return;
        yield record;
        next = record.index + 1;
      }
    }
  }

  segmentWith(index: number): Segment | undefined {
    return this.#segments.find(({ first, last }) => first <= index && index <= last);
  }

  async #recordsWith(index: number): Promise<readonly HistoryRecord[]> {
    for (let tries = 0; ; tries++) {
      const segment = this.segmentWith(index);
      if (!segment) {
        const waiting = this.#waiting().filter((record) => record.index === index);
        if (waiting.length > 0) return waiting;
        throw this.#gone(`Index ${index} is not in this history`);
      }
      try {
        return await readSegment(segment);
      } catch (cause) {
        // The segment may have been sealed or pruned meanwhile. Wait for the list to show that, and retry.
        const isGone = cause instanceof Error && "code" in cause && cause.code === "ENOENT";
        if (!isGone || tries >= 3) throw diskError(cause, `History cannot be read`);
        await this.#sealing;
      }
    }
  }

  #gone(what: string): HistoryGone {
    return new HistoryGone(what, this.oldest());
  }

  async at(wall: number): Promise<number> {
    // Search from the newest batch, so that the later match wins if the wall clock ever stepped back.
    const waiting = this.#waiting().findLast((record) => record.wall <= wall);
    if (waiting) return waiting.index;
    const segment = this.#segments.findLast(({ wallMin, bytes }) => bytes > 0 && wallMin <= wall);
    if (!segment)
      throw this.#gone(`The history does not go back to ${new Date(wall).toISOString()}`);
    if (segment.wallMax <= wall) return segment.last;
    const records = await this.#recordsWith(segment.first);
    return records.findLast((record) => record.wall <= wall)?.index ?? segment.first;
  }

  async flush(): Promise<void> {
    await this.#writeAndSync();
    if (this.failure) throw this.failure;
  }

  keepSnapshots(): Promise<void> {
    this.#keeping = this.#keeping.then(async () => {
      for (const snapshot of this.#recent.toReversed()) {
        const room = roomToKeep(this.#holdings(), snapshot, this.#options.retain);
        await this.#kept.add(snapshot, room);
      }
    });
    return this.#keeping;
  }

  async prune(): Promise<{ segments: number; bytes: number }> {
    this.#recent = await this.#options.snapshots();
    const { retain, retentionClock = this.#clock } = this.#options;
    const plan = planPruning(this.#holdings(), retain, retentionClock.wall());
    this.wantsSnapshot = plan.wantsSnapshot || this.#isBroken(this.#recent[0]?.index ?? 0);
    this.#hasMadeRoom ||= plan.isForRoom;
    this.#segments = this.#segments.filter((each) => !plan.segments.includes(each));
    // Delete the snapshots first, so that a crash leaves no snapshot whose batches are gone.
    await this.#kept.remove(plan.kept);
    for (const { file } of plan.segments) await rm(file, { force: true });
    void this.keepSnapshots();
    return { segments: plan.segments.length, bytes: bytesOf(plan) };
  }

  wants(file: Segment | KeptSnapshot): boolean {
    if ("first" in file) return gapsIn(this.#segments, file).length > 0;
    return !this.#kept.all.some(({ index }) => index === file.index);
  }

  async adopt(file: Segment | KeptSnapshot): Promise<void> {
    if (!("first" in file)) return this.#kept.adopt(file);
    for await (const sealed of takeRanges(this.#options.dir, file, gapsIn(this.#segments, file))) {
      this.#segments = [...this.#segments, sealed].sort((a, b) => a.first - b.first);
    }
  }

  /** True if a batch after this index is missing. Earlier versions pruned by age alone, which left such gaps. */
  #isBroken(after: number): boolean {
    return (this.oldest()?.index ?? 0) > after + 1 || this.lacks().some(({ last }) => last > after);
  }

  usage(): { bytes: number; bytesMax: number } {
    return { bytes: bytesOf(this.#holdings()), bytesMax: this.#options.retain.bytes };
  }

  get keptBySize(): "setting" | "snapshot" | undefined {
    const { ms, bytes } = this.#options.retain;
    if (ms === Infinity) return "setting";
    const size = this.#recent[0]?.size ?? 0;
    return this.#kept.mayFit(size, bytes * pastLimits.keptSnapshotShare) ? undefined : "snapshot";
  }

  isCutBySize(): boolean {
    const { retain, retentionClock = this.#clock } = this.#options;
    const first = this.begins();
    if (!first || first.index <= 1 || retain.ms === Infinity) return false;
    if (first.wall <= retentionClock.wall() - retain.ms) return false;
    // After a restart, only the size shows it. Pruning removes a snapshot and its batches, which is at most about half.
    return this.#hasMadeRoom || this.usage().bytes > retain.bytes / 2;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed = true;
    this.#cancelSync?.();
    await this.write();
    this.#cancelRetry?.();
    await this.#leave();
    await this.#sealing;
    this.#kept.stop();
    await this.#keeping;
  }
}
