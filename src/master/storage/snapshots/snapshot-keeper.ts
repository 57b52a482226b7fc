// Decides when to take a snapshot and when to trim the journal (A4, A5). Every master takes its own
// snapshots. Only the leader records them in the journal and requests trims.
//
// - snapshot-pace.ts says when a snapshot is due. A trim is tried after each one.
// - A snapshot is recorded only after it has been written, reloaded and compared.
// - A failed snapshot is an alert until one succeeds. It is retried on a timer, because no further batch need follow.
// - A trim stops at the older of the two newest snapshots, so one damaged file is survivable. It never passes
//   the archive's watermark.
// - A trim waits for the history only while the journal has room. No guarantee depends on the history, and an
//   untrimmed journal eventually refuses submits.
// - A trim affects all masters. If others are known, a live one must have verified a snapshot at or past the
//   trim point, and all live archives must have passed it. This also applies only while there is room. A
//   master that is left behind copies from another when it returns.
// - A master whose snapshots all precede the journal's start could not restart, so it gets a new one at once.
//   It copies another master's or, failing that, encodes its own memory, which stalls the loop once.
// - The history can also request a snapshot, because a quiet cluster's few batches still expire.
// - A snapshot waits while its copy of the state would not fit in memory, which happens only far above the state limit.
// - On PostgreSQL the keeper requests no trims, because there they follow the cluster checkpoints (O12).

import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { digestOf } from "../../../core/digest.ts";
import type { State } from "../../../core/state.ts";
import { despiteTrims } from "../../../journal/halt.ts";
import type { Journal, StoredBatch } from "../../../journal/journal.ts";
import { EngineUnavailable } from "../../../journal/unavailable.ts";
import { asError } from "../../../lib/as-error.ts";
import { backoffMs } from "../../../lib/backoff.ts";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import { Deadline } from "../../../lib/deadline.ts";
import type { Log } from "../../../lib/log.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Archive } from "../archive/archive.ts";
import { decodeEntries } from "../../deciding/state-machine/codec.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { Refolded } from "../../masters/leading/disputes.ts";
import type { History } from "../history/history.ts";
import type { Durable } from "../../deciding/loop/loop-ports.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import type { StandbyProgress } from "../../masters/peers/peer-ports.ts";
import { feedThread, startSnapshotThread, stopSnapshotThread } from "./snapshot-feed.ts";
import type { SnapshotThread } from "./snapshot-feed.ts";
import type { SpillOptions } from "../spill/disk-spill.ts";
import { SnapshotPace, type Backlog, type PaceOptions } from "./snapshot-pace.ts";
import { decodeOpen, snapshotChunks } from "./snapshot-state.ts";
import { latestUsableFile, listSnapshots, openLatest, writeSnapshotSync } from "./snapshots.ts";
import type { SnapshotFile } from "./snapshots.ts";
import { addVerified, forgetVerified } from "./verified-files.ts";
import { trimLimit } from "./trim-limit.ts";
import { shareOf } from "../disk/usage-watch.ts";

export interface SnapshotKeeperOptions extends PaceOptions {
  readonly dir: string;
  readonly journal: Journal;
  readonly archive: Archive;
  readonly history: Pick<
    History,
    "durable" | "failure" | "wantsSnapshot" | "prune" | "segmentWith" | "write"
  >;
  readonly log: Log;
  readonly clock?: Clock | undefined;
  /** Copies another master's snapshot here. Used if the journal starts after all local snapshots. */
  readonly copy?: ((addresses: readonly string[]) => Promise<void>) | undefined;
}

export interface OtherMasters {
  /** The leader's live standbys. */
  readonly live: () => readonly Pick<StandbyProgress, "snapshot" | "watermark" | "gaps">[];
  /** The addresses of the other masters. */
  readonly addresses: () => readonly string[];
}

const nobody: OtherMasters = { live: () => [], addresses: () => [] };

const noBacklog: Backlog = { bytes: 0, packed: 0 };

const noMemory = new Error("a second copy of the state would not fit in this master's memory");

/** A postponed trim or a missing snapshot is retried after this many batches. */
const reviewBatches = 64;
const retryBackoff = { firstMs: 5_000, maxMs: 120_000 };

export class SnapshotKeeper implements AsyncDisposable {
  readonly #options: SnapshotKeeperOptions;
  readonly #dir: string;
  #loop: Loop | undefined;
  #others = nobody;
  #hasMemory = () => true;
  readonly #pace: SnapshotPace;
  readonly #clock: Clock;
  #making: Promise<void> | undefined;
  /** The trim point that local snapshots allow, though standbys may not yet. 0 if no trim is pending. */
  #trimUpTo = 0;
  #trimming = false;
  #defersTrims = false;
  /** The index of the newest verified snapshot, or 0. Standbys report it to the leader. */
  newest = 0;
  /**
   * The last durable batch, as it was encoded. The hash chain that ends in it verifies the batches in this master's
   * files.
   */
  lastBatch: Uint8Array | undefined;
  /** The size of all batches that have become durable since this master loaded its state. */
  appendedBytes = 0;
  #failure: unknown;
  /** Why snapshots are failing. An outage of the journal and a lack of memory have alerts of their own. */
  failure: string | undefined;
  #retries = 0;
  readonly #retry: Deadline;
  #closed = false;
  readonly #ending = new AbortController();
  /** The index at which the last snapshot was started. */
  #triedAt = -reviewBatches;

  constructor(options: SnapshotKeeperOptions) {
    this.#options = options;
    this.#dir = join(options.dir, "snapshots");
    this.#pace = new SnapshotPace(options, options.journal.engine);
    this.#clock = options.clock ?? systemClock;
    this.#retry = new Deadline(this.#clock, () => {
      if (this.failure === undefined || !this.#loop) return;
      this.#begin(this.#loop.durableIndex);
      if (!this.#making) this.#retryLater();
    });
  }

  /**
   * Loads the newest usable snapshot up to `indexMax`, and logs unusable ones. Without a limit, it first
   * copies a snapshot from another master if the journal starts after all local ones.
   */
  async load(
    indexMax: number,
    spill: SpillOptions = { dir: this.#options.dir },
  ): Promise<State | undefined> {
    const { journal, log } = this.#options;
    // A damaged file may be the reason for a rebuild.
    if (this.#loop) forgetVerified();
    const { journalId } = journal;
    if (indexMax === Infinity) {
      await this.#start().catch((error: unknown) =>
        log.warn("failed to copy a snapshot", { error }),
      );
    }
    const { found, problems } = await openLatest(this.#dir, { journalId, indexMax });
    for (const problem of problems) log.warn("snapshot is unusable", { problem: problem.message });
    if (!found) return undefined;
    await using snapshot = found.snapshot;
    const other = (await listSnapshots(this.#dir)).find(({ index }) => index !== snapshot.index);
    const state = decodeOpen(snapshot, spill);
    this.#pace.loaded(backlogOf(state), snapshot.size, other?.size ?? 0);
    this.newest = Math.max(this.newest, state.index);
    return state;
  }

  /** `hasMemory` says whether a second copy of the state would fit in this process. */
  serve(loop: Loop, others: OtherMasters = nobody, hasMemory = () => true): void {
    this.#hasMemory = hasMemory;
    this.#loop = loop;
    this.#others = others;
  }

  appended(durable: Durable): void {
    if (durable.index % reviewBatches === 0) this.standbysMoved();
    this.appendedBytes += durable.bytes.length;
    this.lastBatch = durable.bytes;
    const backlog = this.#loop?.peek(backlogOf) ?? noBacklog;
    const isDue = this.#pace.appended(durable.bytes.length, backlog);
    if (isDue || this.#lacksAny(durable.index)) this.#begin(durable.index);
  }

  /** Takes the snapshot that the history asks for, without waiting for another batch. */
  takeIfWanted(): void {
    const index = this.#loop?.durableIndex ?? 0;
    const isWanted =
      this.#options.history.wantsSnapshot && !this.#pace.isResting(this.#clock.now());
    if (index > this.newest && isWanted) this.#begin(index);
  }

  /** Takes a snapshot of all that is durable now. */
  async take(): Promise<void> {
    while (this.#making) await this.#making;
    const index = this.#loop?.durableIndex ?? 0;
    this.#begin(index);
    await Promise.resolve(this.#making);
    if (this.newest < index) throw this.#failure ?? this.#ending.signal.reason;
  }

  /**
   * On etcd, defers trims until the result is disposed. A compaction copies the pages of the batches that remain, so
   * a trim that frees little can double the usage and exhaust a small quota.
   */
  deferTrims(): Disposable {
    this.#defersTrims = this.#options.journal.engine === "etcd";
    return {
      [Symbol.dispose]: () => {
        this.#defersTrims = false;
        this.standbysMoved();
      },
    };
  }

  /** Takes a new snapshot after the files were deleted. A trimmed journal cannot be replayed without one. */
  async lost(): Promise<void> {
    await this.#making; // It may have written into the deleted folder.
    this.newest = 0;
    if (this.#loop) this.#begin(this.#loop.durableIndex);
    await this.#making;
  }

  #begin(index: number): void {
    if (this.#making !== undefined || this.#closed) return;
    this.#triedAt = index;
    if (!this.#hasMemory()) return this.#postpone();
    this.#failure = undefined;
    this.#pace.begun(this.#loop?.peek(backlogOf) ?? noBacklog);
    // The leader does not wait for every standby, so it may trim the batches that one is reading.
    this.#making = despiteTrims(this.#options, () => this.#make(index))
      .catch((error: unknown) => {
        this.#failure = error;
        forgetVerified();
        const { log } = this.#options;
        if (error instanceof EngineUnavailable) {
          log.warn("snapshots are postponed", { why: error.message });
          return;
        }
        log.error("failed to create a snapshot", { error });
        if (this.newest < index) this.failure = asError(error).message.replace(/\.?(\n.*)?$/s, "");
      })
      .finally(() => {
        this.#making = undefined;
        this.#retryLater();
        // The backlog may have changed meanwhile, and no further batch need follow.
        const next = this.#loop?.durableIndex ?? 0;
        const backlog = this.#loop?.peek(backlogOf) ?? noBacklog;
        if (next > index && this.#pace.isOutdated(backlog)) this.#begin(next);
      });
  }

  #retryLater(): void {
    if (this.failure === undefined) this.#retries = 0;
    else if (!this.#closed) this.#retry.within(backoffMs(this.#retries++, retryBackoff));
  }

  #postpone(): void {
    if (this.#failure === noMemory) return;
    this.#failure = noMemory;
    this.#options.log.warn("snapshots are postponed", { why: noMemory.message });
  }

  /** Retries a pending trim, which a standby's progress may now allow. */
  standbysMoved(): void {
    if (this.#trimUpTo === 0 || this.#trimming || this.#closed || !this.#loop?.leads) return;
    if (this.#defersTrims) return;
    this.#trimming = true;
    this.#trim()
      .catch((error: unknown) => this.#options.log.warn("failed to trim the journal", { error }))
      .finally(() => {
        this.#trimming = false;
      });
  }

  /**
   * Whether a restart or the history needs a snapshot, or an outage of the journal interrupted the last one.
   * Rate-limited, because a try can be slow and fail.
   */
  #lacksAny(index: number): boolean {
    if (index - this.#triedAt < reviewBatches) return false;
    if (this.#failure instanceof EngineUnavailable) return true;
    const trimmed = this.#loop?.peek(({ trimIndex }) => trimIndex) ?? 0;
    if (trimmed > this.newest) return true;
    return this.#options.history.wantsSnapshot && !this.#pace.isResting(this.#clock.now());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed = true;
    this.#retry.stop();
    this.#ending.abort(new Error("the master is shutting down"));
    await this.#making;
  }

  async #make(upTo: number): Promise<void> {
    const { dir, journal, archive, log } = this.#options;
    const loop = this.#loop;
    if (!loop || this.#closed) return;
    const beganAt = this.#clock.now();
    const thread = startSnapshotThread("snapshot");
    let madeIndex = 0;
    try {
      // A restart replays only the batches after the snapshot, so it could not give the history the earlier ones.
      await this.#options.history.write();
      // Start from a verified snapshot, never from a damaged file.
      const from = await this.#start().catch((error: unknown) => {
        log.warn("failed to copy a snapshot", { error });
        return undefined;
      });
      let index = await thread.call("begin", dir, journal.journalId, from?.file);
      if (index < (await journal.trimmed())) index = await this.#giveMemory(thread, loop);
      await this.#fold(thread, index, upTo);
      if (this.#closed) return;
      const { size, ...made } = await thread.call("finish");
      this.#pace.written(size, beganAt, this.#clock.now());
      addVerified(await thread.call("verifiedFiles"));
      await archive.flush();
      madeIndex = this.newest = made.index;
      this.failure = undefined;
      log.info("snapshot taken", { index: made.index, digest: made.digest });
      if (loop.leads) await propose({ loop }, { kind: "noteSnapshot", ...made }).catch(ifDeposed);
    } finally {
      await stopSnapshotThread(thread);
    }
    // Standbys do this too, because they may become the leader before their next snapshot.
    const older = await this.#usable(madeIndex - 1);
    if (journal.engine !== "postgres") this.#trimUpTo = older?.index ?? 0;
    this.standbysMoved();
    await this.#options.history.prune();
  }

  /** Returns the digest recorded in this batch, and the digest of the prior state rebuilt from disk (L10). */
  async refold(index: number): Promise<Refolded> {
    const { dir, journal } = this.#options;
    const thread = startSnapshotThread("refold");
    await using _stop = { [Symbol.asyncDispose]: () => stopSnapshotThread(thread) };
    const from = await this.#usable(index - 1);
    const at = await thread.call("begin", dir, journal.journalId, from?.file);
    await this.#fold(thread, at, index - 1);
    this.#ending.signal.throwIfAborted();
    const own = await thread.call("digest");
    return { own, recorded: digestIn(await journal.read(index)) };
  }

  #fold(thread: SnapshotThread, from: number, upTo: number): Promise<void> {
    return feedThread({ ...this.#options, thread, signal: this.#ending.signal }, from, upTo);
  }

  /** Passes the live state to the thread in a file, as a last resort when no snapshot reaches the journal. */
  async #giveMemory(thread: SnapshotThread, loop: Loop): Promise<number> {
    if (loop.disputedIndex > 0)
      throw new Error("this master's state failed verification, and it has no other copy");
    this.#options.log.warn("no snapshot reaches the start of the journal; taking one from memory");
    const { signal } = this.#ending;
    const { dir, journal, history } = this.#options;
    const file = join(this.#dir, "memory.unfinished");
    await mkdir(this.#dir, { recursive: true });
    await using _remove = { [Symbol.asyncDispose]: () => rm(file, { force: true }) };
    const failure = await new Promise<Error | undefined>((resolve) => {
      // A stopped loop never runs the read.
      signal.addEventListener("abort", () => resolve(asError(signal.reason)), { once: true });
      loop.read((state) => writeLive(state, file), resolve);
    });
    if (failure) throw failure;
    // This state is newer than the batches that the history wrote when the snapshot began.
    await history.write();
    return await thread.call("begin", dir, journal.journalId, file);
  }

  /** Returns the snapshot to build on. Copies another master's if the journal starts after the local one. */
  async #start(): Promise<SnapshotFile | undefined> {
    const { journal, copy } = this.#options;
    const own = await this.#usable(Infinity);
    if ((own?.index ?? 0) >= (await journal.trimmed()) || !copy) return own;
    await copy(this.#others.addresses());
    return this.#usable(Infinity);
  }

  /** Returns how far the other masters allow a trim to go, or 0 for not at all. */
  async #allowed(loop: Loop): Promise<number> {
    const others = loop.peek((state) => state.masters.size > 1);
    if (!others || shareOf(await this.#options.journal.usage()) >= limits.trimAnywayAt) {
      return this.#trimUpTo;
    }
    return trimLimit(this.#trimUpTo, others, this.#others.live());
  }

  async #trim(): Promise<void> {
    const { journal, archive } = this.#options;
    const loop = this.#loop;
    const upTo = loop ? await this.#allowed(loop) : 0;
    const useful = upTo > (await journal.trimmed()) && upTo <= archive.watermark;
    if (!loop || !useful || !(await this.#mayTrim(upTo))) return;
    if (upTo >= this.#trimUpTo) this.#trimUpTo = 0;
    await propose({ loop }, { kind: "trim", below: upTo + 1 });
  }

  /** The newest snapshot up to an index that verifies. */
  #usable(indexMax: number): Promise<SnapshotFile | undefined> {
    const { journalId } = this.#options.journal;
    return latestUsableFile(this.#dir, { journalId, indexMax });
  }

  /** Whether the history has these batches, or the journal is too full to wait for it. */
  async #mayTrim(upTo: number): Promise<boolean> {
    const { journal, history, log } = this.#options;
    const { durable, failure } = history;
    if (durable >= upTo) return true;
    const why = failure?.message ?? "it is behind";
    if (shareOf(await journal.usage()) < limits.trimAnywayAt) {
      log.warn("journal trim is waiting for the history", { upTo, durable, why });
      return false;
    }
    const [first, last] = [durable + 1, upTo];
    log.error("trimming the journal although the history is missing batches", { first, last, why });
    return true;
  }
}

function backlogOf(state: State): Backlog {
  return { bytes: state.bytes, packed: state.jobs.packedCount };
}

/** Returns its error instead of throwing, because the loop may repeat a read in a context where nothing would catch it. */
function writeLive(state: State, file: string): Error | undefined {
  try {
    writeSnapshotSync(file, { ...state, digest: digestOf(state) }, snapshotChunks(state));
    return undefined;
  } catch (error) {
    return asError(error);
  }
}

/** A snapshot is still valid if its master lost leadership before it could record it. */
function ifDeposed(error: unknown): void {
  if (!(error instanceof SkeinError && error.code === "not_leading")) throw error;
}

function digestIn(batch: StoredBatch | undefined): string {
  if (!batch) throw new Error("the journal does not have that batch");
  for (const entry of decodeEntries(batch.bytes, batch.format)) {
    if ("digest" in entry && entry.kind !== "snapshotTaken") return entry.digest;
  }
  throw new Error(`there is no digest in batch ${batch.index}`);
}
