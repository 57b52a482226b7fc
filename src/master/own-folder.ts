// The folder of a master while it runs. Somebody may delete it ("clearing up"), or its disk may become read-only. What is
// open goes on working then, and nobody would notice before the next start.
//
//   W1. A deleted folder is made anew, with all that this process still has: its archive, whose file is open, and its
//       state as a snapshot. Payloads and logs are gone.
//   W2. What is written into deleted files until the next start is saved when this master ends in order.

import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { takeFileLock } from "../lib/file-lock.ts";
import type { FileLock } from "../lib/file-lock.ts";
import type { Log } from "../lib/log.ts";
import { makeDir } from "../lib/make-dir.ts";
import { makePlaces } from "../payloads/payload-files.ts";
import type { Archive } from "./archive/archive.ts";
import type { SnapshotKeeper } from "./snapshots/snapshot-keeper.ts";

export interface OwnFolderOptions {
  readonly dir: string;
  readonly archive: Pick<Archive, "copyTo">;
  readonly snapshots: Pick<SnapshotKeeper, "lost">;
  readonly log: Log;
  /** Writes down anew where this master listens. */
  readonly publish: () => void;
  readonly halt: (why: Error) => void;
}

const lookMs = 1_000;

export class OwnFolder {
  readonly #options: OwnFolderOptions;
  readonly #timer: NodeJS.Timeout;
  #lock: FileLock | undefined;
  #mending: Promise<void> | undefined;
  /** A sentence for people; undefined while all is well. */
  trouble: string | undefined;

  constructor(options: OwnFolderOptions) {
    this.#options = options;
    this.#timer = setInterval(() => this.look(), lookMs).unref();
  }

  look(): void {
    const { dir, log } = this.#options;
    // Its lock is there from the beginning. Numbers of inodes would say nothing: some file systems change them.
    if (this.#mending || existsSync(join(dir, "lock.db"))) return;
    this.trouble =
      `The folder ${dir} was deleted while this master ran: payloads and logs that were only there are lost. ` +
      "Restart this master soon: until then it writes into deleted files.";
    log.error("this master's folder was deleted: it is made anew from what this process has", {
      dir,
    });
    this.#mending = this.#mend()
      .catch((error: unknown) => log.error("the folder could not be made anew", { error }))
      .finally(() => (this.#mending = undefined));
  }

  /** W1. */
  async #mend(): Promise<void> {
    const { dir, snapshots, publish, halt } = this.#options;
    makeDir(dir, 0o700);
    const lock = takeFileLock(join(dir, "lock"));
    if (!lock.taken) {
      return halt(new Error(`the folder ${dir} was deleted, and ${lock.by} has made it anew`));
    }
    this.#lock?.release();
    this.#lock = lock;
    for (const name of ["history", "logs"]) mkdirSync(join(dir, name), { recursive: true });
    await makePlaces(join(dir, "payloads"));
    publish();
    await this.#saveArchive();
    await snapshots.lost();
  }

  async #saveArchive(): Promise<void> {
    const { dir, archive } = this.#options;
    const draft = join(dir, "archive.db.saved");
    await rm(draft, { force: true });
    await archive.copyTo?.(draft);
    await rename(draft, join(dir, "archive.db"));
  }

  /** W2. Before the archive is closed. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await this.#mending;
    if (this.trouble !== undefined) await this.#saveArchive();
    this.#lock?.release();
  }
}

/** Whether the disk below a folder takes no writes at all, as after an error of the disk: a full one is another matter. */
export function isReadOnly(dir: string): boolean {
  const file = join(dir, `.write-test-${process.pid}`);
  try {
    writeFileSync(file, "");
    rmSync(file);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EROFS";
  }
}
