// Serves offline blobs: those in the folders of stopped workers in this master's data directory. On a single machine,
// this keeps a result readable when its workers are stopped or restart under other ids.
//
// - If no worker serves a needed blob after a grace period for restarts, the leader links it into its own payload
//   store. From there it is replicated like any other blob.
// - The leader deletes unneeded blobs, but only while it holds the folder's lock.
// - The data directory may also contain a worker of another cluster. Its blobs are never deleted.

import { readdir, stat } from "node:fs/promises";
import { basename, join } from "node:path";
import { isAway } from "../../../core/workers/worker.ts";
import type { Clock } from "../../../lib/clock.ts";
import { takeFileLock } from "../../../lib/files/file-lock.ts";
import { findBlobFile, listBlobFiles, removeBlobFile } from "../../../payloads/blobs/blob-files.ts";
import { ownerOf } from "../../../payloads/blobs/owner.ts";
import { namePattern } from "../../../protocol/ids.ts";
import { limits } from "../../../protocol/limits.ts";
import type { RelayParts } from "./relay-parts.ts";

export interface LeftoversOptions extends Pick<RelayParts, "loop" | "payloads"> {
  readonly blobs: Pick<
    RelayParts["blobs"],
    "worker" | "isReady" | "isNeeded" | "facts" | "foundOffline"
  >;
  readonly clock: Pick<Clock, "now">;
  readonly retentionClock: Pick<Clock, "wall">;
  /** Undefined for a master without a data directory. */
  readonly workersDir: string | undefined;
}

interface Folder {
  readonly dir: string;
  /** When the leader noticed that no worker serves this folder. */
  readonly since: number;
  tidiedAt: number;
  readonly sizes: Map<string, number>;
  /** The blobs that the journal has named. When it no longer does, they were freed. */
  readonly named: Set<string>;
}

const tidyMs = 5_000;
/** A starting worker waits only a second for its lock. */
const lockedMsMax = 300;
const sliceHashes = 2_000;

export class OfflineBlobs {
  readonly #options: LeftoversOptions;
  readonly #folders = new Map<string, Folder>();
  readonly #damaged = new Set<string>();

  constructor(options: LeftoversOptions) {
    this.#options = options;
  }

  /** As of the last `poll`. */
  has(hash: string): boolean {
    for (const { sizes } of this.#folders.values()) if (sizes.has(hash)) return true;
    return false;
  }

  /** Searches the folders of all workers, also of those that run. */
  async find(hash: string): Promise<{ readonly path: string; readonly size: number } | undefined> {
    for (const dir of (await this.#dirs()).values()) {
      // A folder may belong to another user.
      const found = await findBlobFile([join(dir, "blobs")], hash).catch(() => undefined);
      if (found && !this.#damaged.has(found.path)) return found;
    }
    for (const { sizes } of this.#folders.values()) sizes.delete(hash);
    return undefined;
  }

  damaged(path: string): void {
    this.#damaged.add(path);
  }

  /** Gives this master a copy as a hard link, which takes no space. */
  async link(hash: string): Promise<boolean> {
    const found = await this.find(hash);
    return found !== undefined && this.#options.payloads.link(hash, found);
  }

  /** Notices which workers have stopped, and tidies their folders. */
  async poll(): Promise<void> {
    const { loop, blobs, clock } = this.#options;
    const dirs = loop.leads ? await this.#dirs() : new Map<string, string>();
    for (const id of dirs.keys()) {
      const number = loop.peek(({ workerNumbers }) => workerNumbers.get(id) ?? 0);
      if (blobs.worker(number)?.serves) dirs.delete(id);
    }
    for (const id of this.#folders.keys()) if (!dirs.has(id)) this.#folders.delete(id);
    for (const [id, dir] of dirs) {
      if (this.#folders.has(id)) continue;
      this.#folders.set(id, await this.#list(dir));
      blobs.foundOffline();
    }
    for (const folder of this.#folders.values()) {
      const dueAt = Math.max(folder.since + limits.repairAfterMs, folder.tidiedAt + tidyMs);
      if (blobs.isReady && clock.now() >= dueAt) await this.#tidy(folder);
    }
  }

  async #dirs(): Promise<Map<string, string>> {
    const { workersDir } = this.#options;
    if (workersDir === undefined) return new Map();
    // The folder is missing until the first worker starts.
    const names = await readdir(workersDir).catch(() => []);
    const ids = names.filter((name) => namePattern.test(name));
    return new Map(ids.map((id) => [id, join(workersDir, id)]));
  }

  async #list(dir: string): Promise<Folder> {
    // A worker that keeps no blobs has no such folder.
    const files = await listBlobFiles(join(dir, "blobs")).catch(() => []);
    const sizes = new Map(files.map(({ hash, size }) => [hash, size]));
    const named = new Set([...sizes.keys()].filter((hash) => this.#isNamed(hash)));
    return { dir, since: this.#options.clock.now(), tidiedAt: -Infinity, sizes, named };
  }

  #isNamed(hash: string): boolean {
    return this.#options.loop.peek(({ payloads }) => payloads.has(hash));
  }

  #isUnused(hash: string): boolean {
    const { blobs } = this.#options;
    return blobs.isReady && !this.#isNamed(hash) && !blobs.isNeeded(hash);
  }

  async #tidy(folder: Folder): Promise<void> {
    const { blobs, payloads, clock, retentionClock } = this.#options;
    // A blob that the journal never named may be an upload, or a result that waits in the worker's spool.
    const spool = await stat(join(folder.dir, "spool.skein")).catch(() => undefined);
    const mayReport =
      spool !== undefined && retentionClock.wall() - spool.mtimeMs < limits.lostWorkerMs;
    const isOld = !mayReport && this.#stoppedMs(folder) >= limits.uploadKeptMs;
    const unused: string[] = [];
    let steps = 0;
    for (const hash of folder.sizes.keys()) {
      if (++steps % sliceHashes === 0) await new Promise((resolve) => setImmediate(resolve));
      if (this.#isUnused(hash)) {
        if (isOld || folder.named.has(hash)) unused.push(hash);
      } else if (!payloads.has(hash) && blobs.isNeeded(hash)) {
        if ([...blobs.facts.holders(hash)].length === 0) await this.link(hash);
      }
    }
    folder.tidiedAt = clock.now();
    if (unused.length > 0) await this.#remove(folder, unused);
  }

  /** How long the worker has been stopped. The journal knows this better than a leader that has just started. */
  #stoppedMs({ dir, since }: Folder): number {
    const { loop, clock, retentionClock } = this.#options;
    const worker = loop.peek((state) =>
      state.workers.get(state.workerNumbers.get(basename(dir)) ?? 0),
    );
    if (!worker) return Infinity;
    return isAway(worker) ? retentionClock.wall() - worker.changedWall : clock.now() - since;
  }

  async #remove({ dir, sizes, named }: Folder, hashes: readonly string[]): Promise<void> {
    const { clock, loop } = this.#options;
    const lock = takeFileLock(join(dir, "worker.lock"));
    if (!lock.taken) return;
    const until = clock.now() + lockedMsMax;
    try {
      const owner = await ownerOf(dir);
      if (owner !== undefined && owner !== loop.peek(({ journalId }) => journalId)) return;
      for (const hash of hashes) {
        const size = sizes.get(hash);
        if (clock.now() > until) return;
        if (size === undefined || !this.#isUnused(hash)) continue;
        sizes.delete(hash);
        named.delete(hash);
        await removeBlobFile(join(dir, "blobs"), { hash, size });
      }
    } finally {
      lock.release();
    }
  }
}
