// Detects when journal.db, journal.db-wal or journal.db-shm is deleted or replaced.
//
// - An open connection keeps writing to a deleted file, and that data is lost when the last process closes
//   it. So each file is checked by name.
// - Opening the journal while others use a deleted WAL or index would create a second one and corrupt the
//   database. So opening waits until the others have closed it.

import { DatabaseSync } from "node:sqlite";
import { existsSync, realpathSync } from "node:fs";
import { realpath, rm, stat } from "node:fs/promises";
import { lockReaders } from "../../lib/files/lock-holders.ts";
import { errorKindOf } from "./errors.ts";
import { EngineUnavailable } from "../unavailable.ts";

/** The inode at each file name, or undefined if the file is missing. */
export interface JournalFiles {
  readonly database: number | undefined;
  readonly log: number | undefined;
  readonly index: number | undefined;
}

/** SHARED_FIRST and its size in SQLite's os.h: in WAL mode each connection keeps a lock there. */
const sharedBytes = [0x4000_0002, 0x4000_0002 + 509] as const;
const [aloneMs, aloneStepMs] = [1_000, 20];

export async function filesAt(path: string): Promise<JournalFiles> {
  const inodeOf = (file: string) => stat(file).then(({ ino }) => ino, nothing);
  const real = await realpath(path).catch(() => path);
  const [database, log, index] = await Promise.all(
    [path, `${real}-wal`, `${real}-shm`].map(inodeOf),
  );
  return { database, log, index };
}

export async function checkSameFiles(path: string, own: JournalFiles): Promise<void> {
  const { database, log, index } = await filesAt(path);
  if (database === own.database && log === own.log && index === own.index) return;
  throw new EngineUnavailable(`a file of the journal at ${path} was deleted or replaced`);
}

const nothing = (): undefined => undefined;

/** The pids of other processes that have the journal open, or undefined if the system does not report them. */
export function othersAt(path: string): readonly number[] | undefined {
  return lockReaders(path, sharedBytes)?.filter((pid) => pid !== process.pid);
}

/** Removes files that replaced this connection's WAL or index. `waitForOthers` ensures they are unused. */
export async function removeReplacements(path: string, own: JournalFiles): Promise<void> {
  const found = await filesAt(path);
  const real = await realpath(path);
  if (found.log !== own.log) await rm(`${real}-wal`, { force: true });
  if (found.index !== own.index) await rm(`${real}-shm`, { force: true });
}

/**
 * Call this before opening the journal. It blocks until the WAL and its index exist or no other process has
 * the database open. Throws `EngineUnavailable` after one second.
 */
export function waitForOthers(path: string): void {
  const end = performance.now() + aloneMs;
  while (existsSync(path) && !hasBoth(path) && !isAlone(path)) {
    if (performance.now() > end) {
      throw new EngineUnavailable(
        `cannot open the journal at ${path} yet: one of its files was deleted while other processes were using it. ` +
          `They should save and close it; if they do not, stop them: fuser -v ${path}`,
      );
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, aloneStepMs);
  }
}

function hasBoth(path: string): boolean {
  const real = realpathSync(path);
  return ["-wal", "-shm"].every((one) => existsSync(real + one));
}

/** In exclusive mode, SQLite only opens a WAL database if no other connection has it open. */
function isAlone(path: string): boolean {
  const db = new DatabaseSync(path, { timeout: 0 });
  try {
    db.exec("PRAGMA locking_mode = EXCLUSIVE; SELECT count(*) FROM sqlite_schema");
    return true;
  } catch (error) {
    // Other errors surface when the journal is opened.
    return errorKindOf(error) !== "busy";
  } finally {
    db.close();
  }
}
