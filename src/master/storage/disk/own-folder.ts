// Watches a running master's folder, which may be deleted or become read-only. Open files keep working, so
// the damage would otherwise go unnoticed until the next start.
//
// - A deleted folder is recreated with what this process still has: the open archive, and the state as a
//   snapshot. Payloads and logs are lost.
// - The archive keeps writing to its deleted file, so a clean shutdown saves it again.

import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { systemClock, type CancelTimer } from "../../../lib/clock.ts";
import { onEveryTick } from "../../../lib/deadline.ts";
import { takeFileLock, type FileLock } from "../../../lib/files/file-lock.ts";
import { renameDurably } from "../../../lib/files/whole-file.ts";
import { makeDir } from "../../../lib/files/make-dir.ts";
import type { Log } from "../../../lib/log.ts";
import { makePayloadDirs } from "../../../payloads/payload-files.ts";
import type { Archive } from "../archive/archive.ts";

export interface OwnFolderOptions {
  readonly dir: string;
  readonly archive: Pick<Archive, "copyTo" | "failure">;
  readonly snapshots: { lost(): Promise<void> };
  readonly log: Log;
  /** Publishes this master's address again. */
  readonly publish: () => void;
  readonly halt: (why: Error) => void;
  readonly onDeleted?: (() => void) | undefined;
}

const pollMs = 1_000;

export class OwnFolder {
  readonly #options: OwnFolderOptions;
  readonly #cancel: CancelTimer;
  #lock: FileLock | undefined;
  #repairing: Promise<void> | undefined;
  /** A description of the problem, or undefined if there is none. */
  failure: string | undefined;

  constructor(options: OwnFolderOptions) {
    this.#options = options;
    this.#cancel = onEveryTick(systemClock, pollMs, () => this.poll());
  }

  poll(): void {
    const { dir, log, archive, halt } = this.#options;
    // A failed archive makes the master refuse submits, so no append would find out that the disk is read-only.
    if (archive.failure && isReadOnly(dir)) return halt(archive.failure);
    // The lock file always exists. Inode numbers are no help, because some file systems change them.
    if (this.#repairing || existsSync(join(dir, "lock.db"))) return;
    this.#options.onDeleted?.();
    this.failure =
      `The directory ${dir} was deleted while this master was running: payloads and logs stored only there are lost. ` +
      "Restart this master soon: until then it writes to deleted files.";
    log.error("master directory was deleted; recreating it from memory and open files", {
      dir,
    });
    this.#repairing = this.#repair()
      .catch((error: unknown) => log.error("failed to recreate the master directory", { error }))
      .finally(() => (this.#repairing = undefined));
  }

  async #repair(): Promise<void> {
    const { dir, snapshots, publish, halt } = this.#options;
    makeDir(dir, 0o700);
    const lock = takeFileLock(join(dir, "lock"));
    if (!lock.taken) {
      return halt(new Error(`the directory ${dir} was deleted, and ${lock.by} has recreated it`));
    }
    this.#lock?.release();
    this.#lock = lock;
    for (const name of ["history", "logs"]) mkdirSync(join(dir, name), { recursive: true });
    await makePayloadDirs(join(dir, "payloads"));
    publish();
    await this.#saveArchive();
    await snapshots.lost();
  }

  async #saveArchive(): Promise<void> {
    const { dir, archive } = this.#options;
    const temp = join(dir, "archive.db.saved");
    await rm(temp, { force: true });
    await archive.copyTo?.(temp);
    await renameDurably(temp, join(dir, "archive.db"));
  }

  /** Must be called before the archive is closed. */
  async stop(): Promise<void> {
    this.#cancel();
    await this.#repairing;
    if (this.failure !== undefined) await this.#saveArchive();
    this.#lock?.release();
  }
}

/** Whether the folder's file system is read-only, as after a disk error. A full disk does not count. */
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
