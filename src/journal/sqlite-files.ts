// The files of a SQLite journal as others see them: journal.db, journal.db-wal and journal.db-shm beside it.
//
// F1  An open connection goes on with a file whose name is gone, and all that it writes there is lost with the last
//     process that has it open. So each file is looked at by name.
// F2  Whoever opens the journal while others go on with a log or an index without a name would make new ones: two that
//     disagree, and the database is damaged. So nobody opens it before they have closed it.

import { DatabaseSync } from "@photostructure/sqlite";
import { existsSync, realpathSync } from "node:fs";
import { realpath, rm, stat } from "node:fs/promises";
import { lockReaders } from "../lib/lock-holders.ts";
import { troubleOf } from "./sqlite-errors.ts";
import { EngineUnavailable } from "./unavailable.ts";

/** Inodes by name; undefined where nothing stands. */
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

const nothing = (): undefined => undefined;

/** Pids of the other processes that have the journal open; undefined where the system does not tell. */
export function othersAt(path: string): readonly number[] | undefined {
  return lockReaders(path, sharedBytes)?.filter((pid) => pid !== process.pid);
}

/**
 * Takes away what stands at the names of log and index, when the journal's own have lost theirs: it belongs to nobody,
 * since F2 keeps others out.
 */
export async function removeImpostors(path: string, own: JournalFiles): Promise<void> {
  const found = await filesAt(path);
  const real = await realpath(path);
  if (found.log !== own.log) await rm(`${real}-wal`, { force: true });
  if (found.index !== own.index) await rm(`${real}-shm`, { force: true });
}

/**
 * F2. Returns when log and index stand beside the database, or when nobody has it open; to be called before it is opened.
 * Throws `EngineUnavailable` after a second.
 */
export function waitForOthers(path: string): void {
  const end = performance.now() + aloneMs;
  while (existsSync(path) && !hasBoth(path) && !isAlone(path)) {
    if (performance.now() > end) {
      throw new EngineUnavailable(
        `no journal at ${path} yet: a file beside it was deleted while other programs use it. ` +
          `They save it and close it; if not, end them: fuser -v ${path}`,
      );
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, aloneStepMs);
  }
}

function hasBoth(path: string): boolean {
  const real = realpathSync(path);
  return ["-wal", "-shm"].every((one) => existsSync(real + one));
}

/** In its exclusive mode SQLite opens a database with a log only where no other connection has it open. */
function isAlone(path: string): boolean {
  const db = new DatabaseSync(path, { timeout: 0 });
  try {
    db.exec("PRAGMA locking_mode = EXCLUSIVE; SELECT count(*) FROM sqlite_schema");
    return true;
  } catch (error) {
    // What else is wrong with it is found by whoever opens it.
    return troubleOf(error) !== "busy";
  } finally {
    db.close();
  }
}
