// One process per folder, by the word of the kernel.
//
// The lock is SQLite's on an empty database beside `file`: the kernel lets it go when the process dies, however
// it dies, and it holds between containers that share a folder. A file that names a process id could do neither:
// an id says nothing in another namespace, and two that found a stale one each removed the other's. `file` itself
// only tells people who holds the lock.

import { DatabaseSync, type DatabaseSyncInstance } from "@photostructure/sqlite";
import { accessSync, constants, readFileSync, rmSync } from "node:fs";
import { hostname } from "node:os";
import { dirname } from "node:path";
import { delay } from "./abort.ts";
import { writeWholeSync } from "./whole-file.ts";

export interface FileLock {
  readonly taken: true;
  /** More than once does no harm. */
  release(): void;
}

export interface LockHeld {
  readonly taken: false;
  /** Who has it, for people: "process 42 on laptop". */
  readonly by: string;
  /** It has been told to end, and will let go by itself. */
  readonly isEnding: boolean;
}

export interface Patience {
  /** A process that was told to end a moment ago may not have written that down yet. */
  readonly graceMs?: number | undefined;
  /** Called once, if there is something to wait for. */
  readonly onWait?: ((by: string) => void) | undefined;
}

/** With its file. A database that nobody refers to is closed by the garbage collector, and its lock with it. */
const held = new Map<DatabaseSyncInstance, string>();
const busy = 5;
const graceMsDefault = 1_000;
/** Longer than a worker lets tasks run on and its reports wait, and a master hands over. */
const endingMsMax = 30_000;
const lookMs = 50;

/** Waits for a holder that is ending; one that works on is told at once, or nearly so. */
export async function waitForFileLock(
  file: string,
  { graceMs = graceMsDefault, onWait }: Patience = {},
): Promise<FileLock | LockHeld> {
  const begin = performance.now();
  for (let said = false; ;) {
    const lock = takeFileLock(file);
    if (lock.taken) return lock;
    const waited = performance.now() - begin;
    if (waited >= (lock.isEnding ? endingMsMax : graceMs)) return lock;
    if (lock.isEnding && !said) onWait?.(lock.by);
    said ||= lock.isEnding;
    await delay(lookMs);
  }
}

/** Tells whoever wants a lock of this process that it will be free soon. */
export function sayEnding(): void {
  for (const file of held.values()) tell(file, " ending");
}

export function takeFileLock(file: string): FileLock | LockHeld {
  const db = open(`${file}.db`);
  try {
    db.exec("BEGIN IMMEDIATE");
  } catch (error) {
    db.close();
    if (codeOf(error) !== busy) throw error;
    return { taken: false, ...holderIn(file) };
  }
  held.set(db, file);
  tell(file);
  return {
    taken: true,
    release() {
      if (!held.delete(db)) return;
      try {
        rmSync(file, { force: true });
      } catch {
        // A disk that can only be read by now. The text is for people, and the next one overwrites it.
      }
      db.close();
    },
  };
}

function open(path: string): DatabaseSyncInstance {
  try {
    return new DatabaseSync(path, { timeout: 0 });
  } catch (error) {
    // Node says better why a folder takes no file.
    accessSync(dirname(path), constants.W_OK);
    throw error;
  }
}

function tell(file: string, more = ""): void {
  try {
    writeWholeSync(file, `${process.pid} ${hostname()}${more}\n`);
  } catch {
    // A full disk takes no more. The lock holds all the same, and this is only for people.
  }
}

function holderIn(file: string): Pick<LockHeld, "by" | "isEnding"> {
  try {
    const [pid = "", host = "", state = ""] = readFileSync(file, "utf8").trim().split(" ");
    const by = host === "" ? "another process" : `process ${pid} on ${host}`;
    return { by, isEnding: state === "ending" };
  } catch {
    // It has not written it yet, or does not any more.
    return { by: "another process", isEnding: false };
  }
}

function codeOf(error: unknown): number | undefined {
  const code = error instanceof Error && "errcode" in error ? error.errcode : undefined;
  return typeof code === "number" ? code & 0xff : undefined;
}
