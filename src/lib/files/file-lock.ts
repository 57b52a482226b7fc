// A kernel-backed lock that keeps two processes from using the same folder.
//
// It is SQLite's lock on an empty database next to `file`. The kernel releases it however the process dies,
// and it works across containers that share a folder. A pid file can do neither: a pid means nothing in
// another namespace, and two processes that find a stale file can each remove the other's. `file` itself only
// describes the holder.

import { DatabaseSync } from "node:sqlite";
import { accessSync, appendFileSync, constants, existsSync, readFileSync, rmSync } from "node:fs";
import { hostname } from "node:os";
import { dirname } from "node:path";
import { delay } from "../abort.ts";
import { isWindows } from "../platform.ts";
import { sqliteCode, sqliteCodes } from "./sqlite-code.ts";
import { writeWholeSync } from "./whole-file.ts";

export interface FileLock {
  readonly taken: true;
  /** Safe to call more than once. */
  release(): void;
}

export interface LockHeld {
  readonly taken: false;
  /** The holder, for messages: "process 42 on laptop". */
  readonly by: string;
  /** The pid that the holder has noted, if it has this host name. It may be stale, so never signal it. */
  readonly pid?: number | undefined;
  /** The holder is shutting down and will release the lock. */
  readonly isEnding: boolean;
}

export interface LockWaitOptions {
  /** How long to wait for any holder. A holder that was just asked to stop may not have recorded that yet. */
  readonly graceMs?: number | undefined;
  /** Called once if the holder is shutting down. */
  readonly onWait?: ((by: string) => void) | undefined;
}

/** Held locks and their files. Without this reference, garbage collection would release the lock. */
const held = new Map<DatabaseSync, string>();
const graceMsDefault = 1_000;
/** Longer than a worker needs to finish its tasks and reports, or a master needs to hand over. */
const endingMsMax = 30_000;
const pollMs = 50;

/** Takes the lock, waiting for a holder that is shutting down. Otherwise gives up after `graceMs`. */
export async function waitForFileLock(
  file: string,
  { graceMs = graceMsDefault, onWait }: LockWaitOptions = {},
): Promise<FileLock | LockHeld> {
  const begin = performance.now();
  for (let said = false; ;) {
    const lock = takeFileLock(file);
    if (lock.taken) return lock;
    const waited = performance.now() - begin;
    if (waited >= (lock.isEnding ? endingMsMax : graceMs)) return lock;
    if (lock.isEnding && !said) onWait?.(lock.by);
    said ||= lock.isEnding;
    await delay(pollMs);
  }
}

/**
 * Call it before removing or renaming the folder of a held lock. Windows refuses that while the lock's file is open,
 * so there the lock is released first. The same refusal protects a process that takes the lock meanwhile.
 */
export function allowRemoval(lock: FileLock): void {
  if (isWindows) lock.release();
}

/** Marks all locks of this process as about to be released. */
export function sayEnding(): void {
  for (const file of held.values()) writeOwner(file, " ending");
}

export function takeFileLock(file: string): FileLock | LockHeld {
  const db = open(`${file}.db`);
  try {
    // With a rollback journal on disk, the lock could not be taken while the disk is full.
    db.exec("PRAGMA journal_mode = MEMORY; BEGIN IMMEDIATE");
  } catch (error) {
    db.close();
    if (sqliteCode(error) !== sqliteCodes.busy) throw error;
    return { taken: false, ...holderIn(file) };
  }
  held.set(db, file);
  writeOwner(file);
  return {
    taken: true,
    release() {
      if (!held.delete(db)) return;
      try {
        rmSync(file, { force: true });
      } catch {
        // The disk may have become read-only. The next holder overwrites the file.
      }
      db.close();
    },
  };
}

function open(path: string): DatabaseSync {
  try {
    return new DatabaseSync(path, { timeout: 0 });
  } catch (error) {
    // Node's error explains an unwritable folder or a full disk better than SQLite's does.
    accessSync(dirname(path), constants.W_OK);
    // Closing an existing file would release a lock that this process has on it.
    if (!existsSync(path)) appendFileSync(path, "");
    throw error;
  }
}

function writeOwner(file: string, more = ""): void {
  try {
    writeWholeSync(file, `${process.pid} ${hostname()}${more}\n`);
  } catch {
    // The disk may be full. The lock still holds without this description.
  }
}

/** What the last holder has noted, unless it released the lock. */
export function holderIn(file: string): Omit<LockHeld, "taken"> {
  try {
    const [pid = "", host = "", state = ""] = readFileSync(file, "utf8").trim().split(" ");
    const by = host === "" ? "another process" : `process ${pid} on ${host}`;
    return { by, pid: host === hostname() ? Number(pid) : undefined, isEnding: state === "ending" };
  } catch {
    // The holder has not written the file yet, or has already removed it.
    return { by: "another process", isEnding: false };
  }
}
