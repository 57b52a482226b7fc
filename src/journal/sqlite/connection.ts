// Opens or creates the journal's database, configures the connection, and verifies the settings (J6).
//
// - WAL mode and `synchronous=FULL` are read back, because some builds default to weaker settings.
// - Automatic checkpoints are off, because they would add milliseconds to a commit.

import { DatabaseSync } from "node:sqlite";
import { checkJournalId, newJournalId } from "../batch.ts";
import { foreignJournal } from "../chain.ts";
import { JournalHalt } from "../halt.ts";
import { describe, haltOf, movedAway, errorKindOf } from "./errors.ts";
import { waitForOthers } from "./files.ts";
import { unusablePath, checkSqliteVersion } from "./preflight.ts";
import type { OpenAsk, Opened, SqliteSettings } from "./calls.ts";
import { EngineUnavailable } from "../unavailable.ts";

export interface JournalDatabase {
  readonly db: DatabaseSync;
  readonly path: string;
  readonly journalId: string;
  readonly pageBytes: number;
  readonly settings: SqliteSettings;
}

/** How long a statement waits for another process's commit or checkpoint. */
export const busyMs = 1000;
const openTries = 5;
const applicationId = 0x534b4e4a; // "SKNJ"
const schemaVersion = 1;
/** The layout of a journal that has moved (end.ts). It stays above every real one, so no version opens it. */
export const movedLayout = 1_000;
/**
 * A commit writes at least one whole page, and most batches have only a few hundred bytes. Larger pages would
 * save system calls for large batches, which are rare. An existing journal keeps its page size.
 */
const pageBytesWanted = 4096;

const schema = `
  CREATE TABLE IF NOT EXISTS meta (key TEXT PRIMARY KEY, value NOT NULL) WITHOUT ROWID;
  -- Small columns first: they are read without touching the overflow pages of the batch.
  CREATE TABLE IF NOT EXISTS batch (
    idx INTEGER PRIMARY KEY, term INTEGER NOT NULL, id BLOB NOT NULL, hash BLOB NOT NULL,
    bytes BLOB NOT NULL
  );
  INSERT OR IGNORE INTO meta (key, value) VALUES ('trimmed', 0);
  PRAGMA application_id = ${applicationId};
  PRAGMA user_version = ${schemaVersion};
`;

export function openJournalDatabase(ask: OpenAsk): JournalDatabase {
  waitForOthers(ask.path);
  for (let tries = 1; ; tries++) {
    try {
      return open(ask);
    } catch (error) {
      // Switching to WAL does not wait for locks, so two masters that create the file can collide.
      if (errorKindOf(error) === "busy" && tries < openTries) continue;
      throw openError(ask.path, error);
    }
  }
}

/** Adds a connection to a journal that this process has open. It takes no write lock, so it delays no append. */
export function joinJournalDatabase(ask: OpenAsk, opened: Opened): JournalDatabase {
  const db = new DatabaseSync(ask.path, { timeout: busyMs });
  try {
    return { ...opened, db, path: ask.path, settings: configure(db, ask) };
  } catch (error) {
    db.close();
    throw error;
  }
}

export function closeJournalDatabase({ db }: JournalDatabase): void {
  if (db.isOpen) db.close();
}

function open(ask: OpenAsk): JournalDatabase {
  const db = new DatabaseSync(ask.path, { timeout: busyMs });
  try {
    checkSqliteVersion(String(pragma(db, "SELECT sqlite_version()")));
    checkOwner(db, ask.path);
    const settings = configure(db, ask);
    const journalId = create(db, ask.journalId);
    if (ask.journalId !== undefined && journalId !== ask.journalId) {
      throw foreignJournal(ask.journalId, journalId);
    }
    // After a failed fsync, the page cache may hold data that the disk lacks. A checkpoint writes those pages
    // again, so nothing depends on the cache alone.
    db.exec("PRAGMA wal_checkpoint(PASSIVE)");
    const pageBytes = Number(pragma(db, "PRAGMA page_size"));
    if (ask.bytesMax !== undefined) {
      db.exec(`PRAGMA max_page_count = ${Math.max(1, Math.floor(ask.bytesMax / pageBytes))}`);
    }
    return { db, path: ask.path, journalId, pageBytes, settings };
  } catch (error) {
    db.close();
    throw error;
  }
}

/** Refuses another application's database, or a newer layout, before changing anything. */
function checkOwner(db: DatabaseSync, path: string): void {
  const owner = Number(pragma(db, "PRAGMA application_id"));
  const tables = Number(pragma(db, "SELECT count(*) FROM sqlite_schema"));
  if (owner !== applicationId && tables > 0) {
    throw unusablePath(path, "it is a SQLite database, but not a Skein journal", {
      todo: "Choose another path; nothing was changed",
    });
  }
  const version = Number(pragma(db, "PRAGMA user_version"));
  if (version === movedLayout) throw movedAway(path);
  if (version > schemaVersion) {
    throw unusablePath(path, `its layout ${version} is newer than ${schemaVersion}`, {
      todo: "Run the version of Skein that wrote it, or a newer one",
    });
  }
}

function configure(db: DatabaseSync, ask: OpenAsk): SqliteSettings {
  db.exec(`PRAGMA page_size = ${pageBytesWanted}`); // Only takes effect in an empty database.
  const journalMode = String(pragma(db, "PRAGMA journal_mode = WAL"));
  if (journalMode !== "wal") {
    throw unusablePath(ask.path, `its journal mode is still "${journalMode}" instead of WAL`, {
      todo: "Put the journal on a local disk that supports shared memory (mmap)",
    });
  }
  db.exec(`PRAGMA synchronous = ${ask.unsafeSynchronous ?? "FULL"}`);
  db.exec("PRAGMA fullfsync = ON"); // macOS: fsync alone does not reach the platter.
  db.exec("PRAGMA checkpoint_fullfsync = ON");
  db.exec("PRAGMA wal_autocheckpoint = 0");
  db.exec("PRAGMA journal_size_limit = 67108864");
  const synchronous = Number(pragma(db, "PRAGMA synchronous"));
  if (synchronous !== 2 && ask.unsafeSynchronous === undefined) {
    throw unusablePath(ask.path, `synchronous is ${synchronous} although FULL (2) was set`, {
      todo: "This build of SQLite can lose acknowledged writes; use the bundled one",
    });
  }
  return { version: String(pragma(db, "SELECT sqlite_version()")), journalMode, synchronous };
}

/** Creates the tables if they are missing, and returns the journal id. */
function create(db: DatabaseSync, wanted: string | undefined): string {
  if (wanted !== undefined) checkJournalId(wanted);
  // Always take the write lock, so that a stuck lock shows up now instead of at the first append.
  db.exec("BEGIN IMMEDIATE");
  try {
    if (Number(pragma(db, "PRAGMA user_version")) < schemaVersion) {
      db.exec(schema);
      db.prepare("INSERT OR IGNORE INTO meta (key, value) VALUES ('journal_id', ?)").run(
        wanted ?? newJournalId(),
      );
    }
    const journalId = pragma(db, "SELECT value FROM meta WHERE key = 'journal_id'");
    db.exec("COMMIT");
    return String(journalId);
  } catch (error) {
    if (db.isTransaction) db.exec("ROLLBACK");
    throw error;
  }
}

export function openError(path: string, error: unknown): Error {
  switch (errorKindOf(error)) {
    case "busy":
      // This is temporary: a running backup, or a master paused during a commit, will release the lock.
      return new EngineUnavailable(
        `cannot open the journal at ${path} yet: it is locked by another process. Find it with: fuser -v ${path}`,
        { cause: error },
      );
    case "not_a_database":
      return unusablePath(path, "the file is not a SQLite database", {
        todo: "Choose another path; nothing was changed",
        cause: error,
      });
    case "corrupt":
      return haltOf(error);
    case "other":
      if (error instanceof JournalHalt || error instanceof EngineUnavailable) return error;
      return cannotOpen(path, error);
    default:
      return cannotOpen(path, error);
  }
}

function cannotOpen(path: string, error: unknown): JournalHalt {
  return unusablePath(path, `SQLite cannot use it (${describe(error)})`, {
    todo: "Check the directory, its permissions and the free space",
    cause: error,
  });
}

/** The single value of a pragma or a query with one row. */
export function pragma(db: DatabaseSync, sql: string): unknown {
  const row: unknown = db.prepare(sql).get();
  return typeof row === "object" && row !== null ? Object.values(row)[0] : undefined;
}
