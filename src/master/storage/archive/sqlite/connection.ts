// Opens the archive's database: checks its owner, configures it, and migrates its tables.
//
// Only one process opens the file. The exclusive lock also lets the WAL work without shared memory.

import { closeSync, openSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { checkJournalId } from "../../../../journal/batch.ts";
import {
  isSqliteNoSpace,
  sqliteCode,
  sqliteCodes,
  sqliteExtendedCode,
} from "../../../../lib/files/sqlite-code.ts";
import type { Agreed } from "../agreed.ts";
import {
  auditColumn,
  jsonColumns,
  layouts,
  narrowAgain,
  narrowLayout,
  narrowOnly,
  narrowTables,
  stepRecords,
  factTables,
  taskTables,
} from "./layouts.ts";
import { describeCause, StoreError } from "../../store-error.ts";

export interface ArchiveConnection {
  readonly db: DatabaseSync;
  readonly path: string;
  /** The file's only descriptor besides SQLite's own. It still works after the folder is deleted. */
  readonly fd: number;
}

export interface ArchiveOptions {
  /** The database file, which is created if it is missing. */
  readonly path: string;
  readonly journalId: string;
  /** For tests: SQLite reports a full disk beyond this many pages. */
  readonly pagesMax?: number;
  /** Discards everything after this point, because the journal has diverged from the archive. */
  readonly takeBack?: Agreed;
}

const applicationId = 0x534b4152; // "SKAR"
/** Measured CPU per 1,100-byte block: 5.1 µs at 4 KiB, 3.5 at 16 KiB, 3.3 at 64 KiB (which writes more). */
const pageBytes = 16_384;

export function openArchiveConnection(options: ArchiveOptions): ArchiveConnection {
  let db: DatabaseSync | undefined;
  try {
    db = new DatabaseSync(options.path, { timeout: 1000 });
    checkOwner(db, options.path);
    configure(db, options);
    createOrCheck(db, options);
    return { db, path: options.path, fd: openSync(options.path, "r+") };
  } catch (cause) {
    if (db?.isOpen) db.close();
    throw archiveFailure(cause, `The archive ${options.path} cannot be opened`, options.path);
  }
}

/** Closing any descriptor of a file releases the process's locks on it, so the database is closed first. */
export function closeArchiveConnection({ db, fd }: ArchiveConnection): void {
  db.close();
  closeSync(fd);
}

function checkOwner(db: DatabaseSync, path: string): void {
  const owner = Number(single(db, "PRAGMA application_id"));
  const tables = Number(single(db, "SELECT count(*) FROM sqlite_schema"));
  if (owner !== applicationId && tables > 0) {
    throw new StoreError("foreign", {
      what: `${path} cannot be opened as an archive`,
      why: "it is a different kind of database",
      todo: "Choose another path; nothing was changed",
    });
  }
  const version = Number(single(db, "PRAGMA user_version"));
  if (version > narrowLayout) {
    throw new StoreError("version", {
      what: `The archive ${path} cannot be opened`,
      why: `its layout ${version} is newer than ${narrowLayout}`,
      todo: "Run the version of Skein that wrote it, or a newer one",
    });
  }
}

function configure(db: DatabaseSync, { pagesMax }: ArchiveOptions): void {
  db.exec(`PRAGMA page_size = ${pageBytes}`);
  db.exec("PRAGMA auto_vacuum = INCREMENTAL"); // Like page_size, this must precede the first table.
  db.exec("PRAGMA locking_mode = EXCLUSIVE");
  db.exec("PRAGMA journal_mode = WAL");
  db.exec("PRAGMA synchronous = FULL"); // The watermark relies on an fsync at every commit.
  db.exec("PRAGMA fullfsync = ON");
  db.exec("PRAGMA checkpoint_fullfsync = ON");
  db.exec("PRAGMA wal_autocheckpoint = 1000"); // 16 MiB
  db.exec("PRAGMA journal_size_limit = 67108864");
  db.exec("PRAGMA cache_size = -8192"); // 8 MiB holds a transaction. The system caches the rest.
  db.exec("PRAGMA temp_store = MEMORY"); // A statement that changes many rows keeps their old pages.
  // Read the settings back, because some SQLite builds default to weaker ones.
  const settings = [single(db, "PRAGMA journal_mode"), single(db, "PRAGMA synchronous")];
  if (settings.join() !== "wal,2") {
    throw new StoreError("failed", {
      what: "The archive cannot guarantee durable writes",
      why: `journal_mode and synchronous are ${settings.join()} instead of wal,2`,
      todo: "Put it on a local disk, and use the bundled SQLite",
    });
  }
  if (pagesMax !== undefined) db.exec(`PRAGMA max_page_count = ${pagesMax}`);
}

function createOrCheck(db: DatabaseSync, options: ArchiveOptions): void {
  db.exec("BEGIN IMMEDIATE");
  try {
    const version = Number(single(db, "PRAGMA user_version"));
    for (const [index, sql] of layouts.entries()) {
      if (index < version) continue;
      db.exec(sql);
      // Later layouts read the rows of `meta`, so insert them now.
      if (index === 0) initialize(db, options.journalId);
    }
    const hasAudit = single(db, "SELECT 1 FROM sqlite_schema WHERE name = 'timeline_principal'");
    if (!hasAudit) db.exec(auditColumn);
    db.exec(stepRecords);
    for (const [table, name] of jsonColumns) {
      if (single(db, `SELECT 1 FROM pragma_table_info('${table}') WHERE name = '${name}'`))
        continue;
      db.exec(`ALTER TABLE ${table} ADD COLUMN ${name} TEXT NOT NULL DEFAULT ''`);
    }
    db.exec(factTables);
    db.exec(taskTables);
    if (version < narrowLayout) convertToNarrow(db);
    checkJournal(db, options);
    db.exec("COMMIT");
  } catch (error) {
    if (db.isTransaction) db.exec("ROLLBACK");
    throw error;
  }
}

function checkJournal(db: DatabaseSync, { path, journalId }: ArchiveOptions): void {
  const owner = String(single(db, "SELECT value FROM meta WHERE key = 'journal_id'"));
  if (owner === journalId) return;
  throw new StoreError("foreign", {
    what: `The archive ${path} cannot be opened`,
    why: `it belongs to journal ${owner}, not to ${journalId}`,
    todo: "Give this master its own data directory, or move the old archive elsewhere",
  });
}

function convertToNarrow(db: DatabaseSync): void {
  if (!single(db, "SELECT 1 FROM sqlite_schema WHERE name = 'job_rows'")) db.exec(narrowTables);
  const meta = (key: string) => single(db, `SELECT value FROM meta WHERE key = '${key}'`);
  // Old versions move only the watermark.
  if (meta("narrow_at") !== meta("watermark")) db.exec(narrowAgain);
  db.exec(narrowOnly);
}

function initialize(db: DatabaseSync, journalId: string): void {
  db.exec(`PRAGMA application_id = ${applicationId}`);
  const insert = db.prepare("INSERT INTO meta (key, value) VALUES (?, ?)");
  insert.run("journal_id", journalId);
  insert.run("watermark", 0);
  insert.run("bytes", 0);
}

/** Begins a transaction, unless one is open. */
export function begin({ db }: ArchiveConnection): void {
  if (!db.isTransaction) db.exec("BEGIN IMMEDIATE");
}

/** The single value of a pragma or a query with one row. */
export function single(db: DatabaseSync, sql: string): unknown {
  const row: unknown = db.prepare(sql).get();
  return typeof row === "object" && row !== null ? Object.values(row)[0] : undefined;
}

/** Translates an SQLite error on the archive at `path` into a StoreError. */
export function archiveFailure(cause: unknown, what: string, path: string): StoreError {
  if (cause instanceof StoreError) return cause;
  const code = sqliteExtendedCode(cause);
  const why = describeCause(cause);
  if (isSqliteNoSpace(cause, path)) {
    const todo = "Free up space on this master's disk";
    return new StoreError("full", { what, why, todo, cause });
  }
  switch (sqliteCode(cause)) {
    case sqliteCodes.busy:
      return new StoreError("in_use", {
        what,
        why: "another process has it open",
        todo: "Stop the other master that uses this data directory",
        cause,
      });
    case sqliteCodes.corrupt:
    case sqliteCodes.notADatabase:
      return new StoreError("corrupt", {
        what,
        why: `its file is corrupt (${why})`,
        todo:
          "Check the disk, move the file elsewhere and restart. This master then restores its " +
          "archive from another master or from its history",
        cause,
      });
    default:
      return new StoreError("failed", {
        what,
        why: code === 0 ? why : `${why}, code ${code}`,
        todo: "Check this master's disk, then restart it: the missing data is in the journal",
        cause,
      });
  }
}

/**
 * Reassigns a closed archive to another journal, when a cluster is restored under a new id. An archive of a
 * third journal is left unchanged, so opening it later fails.
 */
export function reassignArchive(
  path: string,
  { from, to }: { readonly from: string; readonly to: string },
): void {
  for (const id of [from, to]) checkJournalId(id);
  const db = new DatabaseSync(path, { timeout: 0 });
  try {
    db.prepare("UPDATE meta SET value = ? WHERE key = 'journal_id' AND value = ?").run(to, from);
  } finally {
    db.close();
  }
}
