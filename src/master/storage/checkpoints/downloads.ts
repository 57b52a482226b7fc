// Fills a master's folder from the cluster checkpoints (O13), at its start or when a trim has overtaken it.
//
// - The snapshot and the archive are installed together, and only when all hashes are right.
// - A master depends on a checkpoint only for trimmed batches. Otherwise it replays the journal if a download fails.
// - The history follows in the background, from its newest file to its oldest.

import { createWriteStream } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { present } from "../../../core/invariants.ts";
import type { Database } from "../../../journal/postgres/database.ts";
import { writeMemo } from "../../../journal/postgres/memos.ts";
import { EngineUnavailable } from "../../../journal/unavailable.ts";
import { delay, linkAbortController } from "../../../lib/abort.ts";
import { asError } from "../../../lib/as-error.ts";
import type { Log } from "../../../lib/log.ts";
import { StoreUnavailable, type ObjectStores } from "../../../lib/objects/object-store.ts";
import type { ArchiveFile } from "../archive/sqlite/sqlite-archive.ts";
import { checkRoom } from "../free-space.ts";
import type { History } from "../history/history.ts";
import { install } from "../install.ts";
import { snapshotName } from "../snapshots/snapshots.ts";
import { diskError, StoreError } from "../store-error.ts";
import { checkBucket } from "../store/store.ts";
import { checked, isDamage } from "../store/monitored-store.ts";
import { checkNotExpired } from "./expired.ts";
import { filesOf, readCheckpoints, type Checkpoint, type StoredFile } from "./manifest.ts";

export interface DownloadOptions {
  /** The master's own folder. */
  readonly dir: string;
  readonly database: Database;
  readonly objects: ObjectStores;
  readonly archive: ArchiveFile;
  readonly history: History;
  readonly log: Log;
  readonly signal?: AbortSignal | undefined;
}

const againMs = 1_000;
/** The reason why this master is waiting is logged again after this many tries. */
const sayTries = 30;
/** These buffers let the store, the decompression and the disk work at the same time. */
const bufferBytes = 4 * 1024 * 1024;

class Damaged extends Error {}

export class Downloads implements AsyncDisposable {
  readonly #options: DownloadOptions;
  readonly #ending: AbortController;
  readonly #incoming: string;
  #turn: Promise<unknown> = Promise.resolve();
  #following: Promise<void> = Promise.resolve();

  constructor(options: DownloadOptions) {
    this.#options = options;
    this.#ending = linkAbortController(options.signal);
    this.#incoming = join(options.dir, "incoming");
  }

  /** Downloads a snapshot that the journal continues, and an archive that reaches that snapshot. Waits until both exist. */
  restore(): Promise<void> {
    return this.#withRetries("a cluster checkpoint", () => this.#takeAny(true));
  }

  /** Tries once to get the newest checkpoint, for an empty master that could also replay the entire journal. */
  async skipAhead(): Promise<void> {
    const { database, objects, archive, log } = this.#options;
    const [newest] = await readCheckpoints(database);
    if (!newest) return;
    const wrongBucket = checkBucket(newest.bucket ?? null, objects);
    if (wrongBucket) throw wrongBucket;
    try {
      const why = await this.#inTurn(() => this.#take(newest, true));
      if (why === undefined) return;
      if (await this.#isReplaced(newest)) await this.skipAhead();
      else await this.#reportDamage(newest, why);
    } catch (error) {
      const isFull = error instanceof StoreError && error.fault === "full";
      if (archive.failure || !(isFull || error instanceof StoreUnavailable)) throw error;
      const why = error.message;
      log.warn("cluster checkpoint is unavailable; replaying the journal instead", { why });
    }
  }

  /** Tries once to get a snapshot, for a master whose archive is up to date. */
  snapshot(): Promise<void> {
    return this.#takeAny(false);
  }

  /** Begins to get what this master's history lacks. The state must be loaded. */
  followHistory(): void {
    this.#following = this.#following
      .then(() => this.#withRetries("the stored history", () => this.#takeHistory()))
      .catch((error: unknown) => {
        if (this.#ending.signal.aborted) return;
        this.#options.log.warn("older history is unavailable until this master restarts", {
          error,
        });
      });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ending.abort(new Error("the master is shutting down"));
    await Promise.all([this.#following, this.#turn]);
  }

  async #withRetries(what: string, attempt: () => Promise<void>): Promise<void> {
    for (let tries = 0; ; tries++) {
      try {
        return await attempt();
      } catch (error) {
        if (!(error instanceof StoreUnavailable || error instanceof EngineUnavailable)) throw error;
        const facts = { why: error.message, ...("todo" in error && { todo: error.todo }) };
        if (tries % sayTries === 0) this.#options.log.warn(`waiting for ${what}`, facts);
      }
      await delay(againMs, this.#ending.signal);
    }
  }

  async #takeAny(withArchive: boolean): Promise<void> {
    const { database, objects } = this.#options;
    const all = await readCheckpoints(database);
    if (all.length === 0) {
      const why = "The journal was moved or restored here, and has no cluster checkpoint yet.";
      const todo =
        "Start a master on the data directory used for the move or restore. It will store one.";
      throw new StoreUnavailable("away", why, todo);
    }
    const wrongBucket = checkBucket(all[0]?.bucket ?? null, objects);
    if (wrongBucket) throw wrongBucket;
    const damage: string[] = [];
    for (const checkpoint of all) {
      const why = await this.#inTurn(() => this.#take(checkpoint, withArchive));
      if (why === undefined) return;
      if (await this.#isReplaced(checkpoint)) return this.#takeAny(withArchive);
      await this.#reportDamage(checkpoint, why, damage.length === 0);
      damage.push(why);
    }
    // The leader may have stored a new one meanwhile.
    const [newest] = await readCheckpoints(database);
    if (newest?.index !== all[0]?.index) return this.#takeAny(withArchive);
    await checkNotExpired(all, objects.bucket);
    throw new StoreError("corrupt", {
      what: "No cluster checkpoint can be used",
      why: damage.join(", and "),
      todo: "A leader that still has its disk will store new ones within minutes. Otherwise, recover these objects or restore a backup",
    });
  }

  /** The leader deletes the objects of a checkpoint that it has replaced, which is not damage. */
  async #isReplaced({ index }: Checkpoint): Promise<boolean> {
    return (await readCheckpoints(this.#options.database)).every((one) => one.index !== index);
  }

  async #reportDamage({ index }: Checkpoint, why: string, isNewest = true): Promise<void> {
    const { database, log } = this.#options;
    log.error("cluster checkpoint is corrupt or missing", { index, why });
    // The leader then replaces it, and the older one with it.
    if (isNewest) await writeMemo(database, "damaged-checkpoint", `${index}`);
  }

  async #take({ index, ...stored }: Checkpoint, withArchive: boolean): Promise<void> {
    const { dir, archive, log } = this.#options;
    const isBehind = withArchive && archive.added < index;
    const bytes = stored.snapshot.size + (isBehind ? stored.archive.size : 0);
    await checkRoom(dir, bytes);
    log.info("downloading a cluster checkpoint", { index, bytes });
    const name = snapshotName(index);
    const snapshot = { [`snapshots/${name}`]: await this.#get(stored.snapshot, name) };
    if (isBehind)
      await archive.replaceWith(await this.#get(stored.archive, "archive.db"), snapshot);
    else await install(dir, snapshot);
  }

  async #takeHistory(): Promise<void> {
    const { dir, database, history, log } = this.#options;
    const [newest] = await readCheckpoints(database);
    if (!newest) return;
    await history.flush();
    const files = [...newest.segments, ...newest.kept];
    const endOf = (file: (typeof files)[number]) => ("last" in file ? file.last : file.index);
    for (const stored of files.sort((a, b) => endOf(b) - endOf(a))) {
      if (!history.wants(stored)) continue;
      const why = await this.#inTurn(async () => {
        await checkRoom(dir, stored.bytes);
        await history.adopt({ ...stored, file: await this.#get(stored, basename(stored.file)) });
      });
      // A newer checkpoint may have dropped the file meanwhile.
      const named = why ? (await readCheckpoints(database)).flatMap(filesOf) : [];
      if (named.some(({ key }) => key === stored.key))
        log.warn("stored history file is corrupt", { file: stored.file, why });
    }
    await history.prune();
  }

  /** Gives `incoming/` to one download at a time. Resolves with the damage that the download found, if any. */
  #inTurn(download: () => Promise<void>): Promise<string | undefined> {
    const done = this.#turn.then(async () => {
      this.#ending.signal.throwIfAborted();
      try {
        await mkdir(this.#incoming, { recursive: true, mode: 0o700 });
        await download();
        return undefined;
      } catch (error) {
        if (error instanceof Damaged) return error.message;
        throw error;
      } finally {
        await rm(this.#incoming, { recursive: true, force: true });
      }
    });
    this.#turn = done.catch(() => {}); // The caller gets the error.
    return done;
  }

  /** Downloads an object into a durable file. It stays compressed only if the name says so. */
  async #get({ place, key, hash, bytes: size }: StoredFile, name: string): Promise<string> {
    const { signal } = this.#ending;
    const store = present(this.#options.objects[place], `the ${place}`);
    const what = `the object ${key} in ${store.address}`;
    const chunks = await store.get(key, { signal });
    if (!chunks) throw new Damaged(`${what} is missing`);
    const file = join(this.#incoming, name);
    const unzip = name.endsWith(".gz") ? new PassThrough() : createGunzip({ chunkSize: 1 << 19 });
    const to = createWriteStream(file, { mode: 0o600, flush: true, highWaterMark: bufferBytes });
    const buffered = { objectMode: false, highWaterMark: bufferBytes };
    const from = Readable.from(checked(chunks, { hash, size }, what), buffered);
    await pipeline(from, unzip, to, { signal }).catch((cause: unknown) => {
      const { code, syscall }: NodeJS.ErrnoException = asError(cause);
      if (isDamage(cause) || code?.startsWith("Z_")) throw new Damaged(`${what} is corrupt`);
      throw syscall ? diskError(cause, "The cluster checkpoint cannot be downloaded") : cause;
    });
    return file;
  }
}
