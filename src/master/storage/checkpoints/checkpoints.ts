// Decides when the leader creates a cluster checkpoint (O10), and trims the journal behind the older checkpoint (O12).
// All inputs to these decisions are in the database, so a new leader continues where the last one stopped.

import { join } from "node:path";
import { storeLocations } from "../../../core/store/list.ts";
import { decodeBatch } from "../../../journal/batch.ts";
import { bytesSince, deleteReplaced } from "../../../journal/postgres/checkpoints.ts";
import { readMemos, writeMemo } from "../../../journal/postgres/memos.ts";
import { delay, unlessAborted } from "../../../lib/abort.ts";
import { asError } from "../../../lib/as-error.ts";
import { systemClock } from "../../../lib/clock.ts";
import { nextTick, restTickMs } from "../../../lib/deadline.ts";
import type { SavedClock } from "../../../lib/conservative-clock.ts";
import type { StoreLocation } from "../../../lib/objects/object-store.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { bytesOf } from "../history/reach.ts";
import type { SnapshotKeeper } from "../snapshots/snapshot-keeper.ts";
import type { Store } from "../store/store.ts";
import { makeCheckpoint, type CheckpointSources } from "./make.ts";
import { filesOf, readCheckpoints, type Checkpoint, type StoredFile } from "./manifest.ts";
import { isOutgrown, spanBytesAfter } from "./span.ts";

export interface CheckpointsOptions extends Pick<
  CheckpointSources,
  "dir" | "database" | "journal" | "archive" | "history" | "retain" | "bucket" | "log"
> {
  readonly snapshots: Pick<SnapshotKeeper, "take" | "newest" | "lastBatch" | "appendedBytes">;
  readonly retentionClock: Pick<SavedClock, "wall" | "saved">;
  /** Makes a checkpoint after each snapshot, however little the journal has grown. */
  readonly isEager: boolean;
  /** The next master is expected to start on an empty disk. */
  readonly isCache: boolean;
}

/** On a standby, these are as of its last measurement of the database. */
export interface CheckpointFacts {
  readonly count: number;
  /** `bytes` is what its snapshot and archive take in the store, and `archiveBytes` the size of the archive's file. */
  readonly newest:
    | (Pick<Checkpoint, "index" | "wall"> &
        Pick<StoredFile, "place" | "bytes"> & {
          readonly archiveBytes: number;
          /** The part of `bytes` that the snapshot takes. */
          readonly snapshotBytes: number;
        })
    | undefined;
  readonly historyBytes: number;
  /** What the objects of both checkpoints take in the database. */
  readonly databaseBytes: number;
  readonly databaseHistoryBytes: number;
  /** The journal was moved or restored here, and only a master's disk has what came before. */
  readonly isNeeded: boolean;
  readonly failure: Error | undefined;
}

interface Leader {
  readonly loop: Loop;
  readonly store: Pick<Store, "upload" | "release" | "discard">;
  readonly resizeArchive: (bytes: number) => void;
  readonly pruneArchive: () => Promise<unknown>;
  /** Is called after each election, and once a minute. */
  readonly onMemos: (memos: ReadonlyMap<string, string>) => void;
}

const pollMs = 250;
/** While the journal grows by less than this between two checks, they run only on the ticks of a resting master. */
const calmBytesMax = 16 * 1024;
const retryMs = { first: 1_000, max: 300_000 };
const memosMs = 60_000;

export class Checkpoints {
  /** Bounds the stored history more tightly than its retention does, from the next checkpoint on. */
  historyBytesMax = Infinity;
  readonly #options: CheckpointsOptions;
  readonly #ending = new AbortController();
  #leader: Leader | undefined;
  #watching: Promise<void> | undefined;
  #turn: Promise<unknown> = Promise.resolve();
  /** Newest first. */
  #rows: readonly Checkpoint[] = [];
  /** The term in which the rows were read and acted on. */
  #term = 0;
  /** The time of the newest checkpoint, or else of the first batch. Undefined if that is trimmed. */
  #since: number | undefined;
  #judgedSnapshot = 0;
  /** The span cannot end before `appendedBytes` reaches this, so the database is not queried until then. */
  #measureAtBytes = 0;
  #failure: Error | undefined;
  /** The index of the newest checkpoint in which a master has found damage. */
  #damaged = 0;
  #memosAt = -Infinity;

  constructor(options: CheckpointsOptions) {
    this.#options = options;
  }

  async read(): Promise<void> {
    const { database, journal } = this.#options;
    this.#rows = await readCheckpoints(database);
    this.#measureAtBytes = 0;
    const { wall } = this.#rows[0] ?? (await journal.read(1)) ?? {};
    this.#since = wall ?? ((await journal.trimmed()) === 0 ? systemClock.wall() : undefined);
  }

  serve(leader: Leader): void {
    this.#leader = leader;
    this.#watching = this.#watch(leader).catch(() => {}); // Only the stop ends it.
  }

  async stop(): Promise<void> {
    this.#ending.abort(new Error("the master is shutting down"));
    await Promise.all([this.#watching, this.#turn]);
  }

  get facts(): CheckpointFacts {
    const [row] = this.#rows;
    return {
      count: this.#rows.length,
      newest: row && {
        index: row.index,
        wall: row.wall,
        place: row.archive.place,
        bytes: row.snapshot.bytes + row.archive.bytes,
        archiveBytes: row.archive.size,
        snapshotBytes: row.snapshot.bytes,
      },
      historyBytes: row ? bytesOf(row) : 0,
      databaseBytes: inDatabase(this.#rows.flatMap(filesOf)),
      databaseHistoryBytes: inDatabase(this.#rows.flatMap((one) => [...one.segments, ...one.kept])),
      isNeeded: this.#since === undefined,
      failure: this.#leader?.loop.leads ? this.#failure : undefined,
    };
  }

  /** Reads the keys that the rows name now. */
  async keys(): Promise<string[]> {
    return (await readCheckpoints(this.#options.database)).flatMap(filesOf).map(({ key }) => key);
  }

  /** Makes a checkpoint of all that is durable now, and requests the trim that it allows. */
  make(): Promise<void> {
    return this.#inTurn((leader) => this.#make(leader, false));
  }

  #inTurn(work: (leader: Leader) => Promise<void>): Promise<void> {
    const done = this.#turn.then(() => {
      if (!this.#leader?.loop.leads || this.#ending.signal.aborted) throw notLeading();
      return work(this.#leader);
    });
    this.#turn = done.catch(() => {}); // The caller gets the error.
    return done;
  }

  async #watch(leader: Leader): Promise<void> {
    const { loop } = leader;
    const { signal } = this.#ending;
    let [pauseMs, dueAt] = [retryMs.first, 0];
    let appendedBytes = -Infinity;
    for (;;) {
      const { snapshots, isEager } = this.#options;
      const isCalm = !isEager && snapshots.appendedBytes - appendedBytes < calmBytesMax;
      ({ appendedBytes } = snapshots);
      const pollAt = nextTick(systemClock, isCalm ? restTickMs : pollMs);
      await delay(Math.ceil(pollAt - systemClock.now()), signal);
      if (!loop.leads) [pauseMs, dueAt, this.#failure] = [retryMs.first, 0, undefined];
      if (systemClock.now() < dueAt) continue;
      try {
        await this.#shareMemos(leader);
        if (loop.leads) await this.#inTurn(() => this.#poll(leader));
        pauseMs = retryMs.first;
      } catch (error) {
        signal.throwIfAborted();
        const why = asError(error).message;
        if (loop.leads) this.#options.log.warn("cluster checkpoints are delayed", { why });
        dueAt = systemClock.now() + pauseMs;
        pauseMs = Math.min(2 * pauseMs, retryMs.max);
      }
    }
  }

  /**
   * Any master's files may become the next checkpoint, so all masters use the sizes that were configured most recently
   * (O13).
   */
  async #shareMemos({ loop, resizeArchive, onMemos }: Leader): Promise<void> {
    const { database, retain, retentionClock } = this.#options;
    const isElected = loop.leads && loop.peek(({ term }) => term !== this.#term);
    if (!isElected && systemClock.now() - this.#memosAt < memosMs) return;
    const memos = await readMemos(database);
    this.#memosAt = systemClock.now();
    onMemos(memos);
    const [archive, history] = [memos.get("archive-size"), memos.get("history-size")];
    if (archive) resizeArchive(Number(archive));
    // The live history has the same object.
    if (history) Object.assign(retain, { ms: Infinity, bytes: Number(history) });
    this.#damaged = Number(memos.get("damaged-checkpoint") ?? 0);
    if (loop.leads) await writeMemo(database, "clock", JSON.stringify(retentionClock.saved()));
  }

  async #poll(leader: Leader): Promise<void> {
    const { snapshots, isEager, isCache } = this.#options;
    const [term, noted] = leader.loop.peek((state) => [state.term, state.snapshotIndex] as const);
    if (term !== this.#term) await this.#settle(leader, []);
    this.#term = term;
    // A clock that was ahead must not put off the next checkpoint.
    const ageMs = Math.abs(systemClock.wall() - (this.#since ?? 0));
    const isUrgent = this.#failure ?? this.#rows.some(({ index }) => index === this.#damaged);
    if (ageMs >= limits.clusterCheckpointMs || isUrgent) return this.#make(leader, false);
    if (isCache && !isEager)
      return (await this.#hasSpanEnded()) ? this.#make(leader, false) : undefined;
    if (noted === this.#judgedSnapshot) return undefined;
    if (await this.#hasGrown(noted)) await this.#make(leader, snapshots.newest >= noted);
    this.#judgedSnapshot = noted;
    return undefined;
  }

  async #hasGrown(snapshotIndex: number): Promise<boolean> {
    const { database, isEager } = this.#options;
    const [row] = this.#rows;
    if (snapshotIndex <= (row?.index ?? 0)) return false;
    return !row || isEager || isOutgrown(database, row);
  }

  /** The batches of earlier leaders count too, or masters that are replaced often would never reach the end. */
  async #hasSpanEnded(): Promise<boolean> {
    const { database, snapshots } = this.#options;
    const { appendedBytes } = snapshots;
    if (appendedBytes < this.#measureAtBytes) return false;
    const [row] = this.#rows;
    const leftBytes = spanBytesAfter(row) - (await bytesSince(database, row?.index ?? 0));
    this.#measureAtBytes = appendedBytes + leftBytes;
    return leftBytes <= 0;
  }

  async #make(leader: Leader, hasSnapshot: boolean): Promise<void> {
    const { loop, store } = leader;
    const { dir, bucket, snapshots, retain } = this.#options;
    const place: StoreLocation = bucket === undefined ? "database" : "bucket";
    const { signal } = this.#ending;
    const term = loop.peek((state) => state.term);
    const uploaded: Pick<StoredFile, "place" | "key">[] = [];
    try {
      if (!hasSnapshot) await unlessAborted(snapshots.take(), signal);
      await this.#settle(leader, []);
      // This comes last, so that the copy is within the archive's limit however long the snapshot took.
      await unlessAborted(leader.pruneArchive(), signal);
      await makeCheckpoint({
        ...this.#options,
        signal,
        outgoing: join(dir, "outgoing"),
        previous: this.#rows[0],
        retain: { ...retain, bytes: Math.min(retain.bytes, this.historyBytesMax) },
        async upload(hash, body) {
          const stored = { place, key: await store.upload(place, hash, body, signal) };
          uploaded.push(stored);
          return stored;
        },
        fence() {
          const last = snapshots.lastBatch && decodeBatch(snapshots.lastBatch);
          if (!loop.leads || last?.term !== term) throw notLeading();
          return last;
        },
      });
      this.#failure = undefined;
    } catch (error) {
      this.#failure = asError(error);
      throw error;
    } finally {
      store.release(uploaded.map(({ key }) => key));
      // The next poll tries again, and the store's listing finds what is left over.
      if (!signal.aborted) await this.#settle(leader, uploaded).catch(() => (this.#term = 0));
    }
  }

  /**
   * Reads the rows, discards the objects that they do not name, and trims. Only the rows show whether an insert
   * succeeded.
   */
  async #settle({ loop, store }: Leader, uploaded: readonly Pick<StoredFile, "place" | "key">[]) {
    const { signal } = this.#ending;
    const term = loop.peek((state) => state.term);
    const before = term === this.#term ? this.#rows.flatMap(filesOf) : [];
    const known = [...before, ...uploaded];
    await this.read();
    const [, older] = this.#rows;
    const named = new Set(this.#rows.flatMap(filesOf).map(({ key }) => key));
    for (const place of storeLocations) {
      const unnamed = known.filter((file) => file.place === place && !named.has(file.key));
      const keys = [...new Set(unnamed.map(({ key }) => key))];
      while (keys.length > 0)
        await unlessAborted(store.discard(place, keys.splice(0, 1_000)), signal);
    }
    // The trash's grace period would fill the database of a busy cluster, and no master needs a replaced checkpoint.
    const replaced = before.filter(({ place, key }) => place === "database" && !named.has(key));
    for (const { key } of replaced)
      await unlessAborted(deleteReplaced(this.#options.database, key), signal);
    const upTo = loop.peek(({ snapshotIndex }) => Math.min(snapshotIndex, older?.index ?? 0));
    if (upTo === 0) return;
    // An earlier entry may have had no effect, because the database was away or had lost its checkpoint.
    const trimming = loop.peek(({ trimIndex }) => trimIndex > upTo)
      ? this.#options.journal.trim(upTo + 1)
      : propose({ loop }, { kind: "trim", below: upTo + 1 });
    await unlessAborted<unknown>(trimming, signal);
  }
}

function inDatabase(files: readonly StoredFile[]): number {
  const parts = files.filter(({ place }) => place === "database");
  const sizes = new Map(parts.map(({ key, bytes }) => [key, bytes]));
  return [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0);
}

function notLeading(): SkeinError {
  return new SkeinError("not_leading", "This master is not the leader.");
}
