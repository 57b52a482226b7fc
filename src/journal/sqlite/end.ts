// Ends a journal in SQLite permanently, because it continues in another engine (M3).
//
// An entry alone would not keep masters away: a later snapshot hides it, and a master appends again the
// batches that its history has and its journal lacks. So the transaction of the last batch also closes the
// file. A trigger stops the processes that have it open, and a layout number stops every version that opens it.

import { DatabaseSync } from "node:sqlite";
import { existsSync } from "node:fs";
import { decodeBatch } from "../batch.ts";
import type { AppendResult, EncodedBatch, StoredBatch } from "../journal.ts";
import { busyMs, closeJournalDatabase, movedLayout } from "./connection.ts";
import { openJournalDatabase, openError, pragma } from "./connection.ts";
import { SqliteStore } from "./store.ts";

const closing = `
  CREATE TRIGGER moved BEFORE INSERT ON batch BEGIN
    SELECT RAISE(ABORT, 'this journal was closed by \`skein journal move\`');
  END;
  PRAGMA user_version = ${movedLayout};
`;

/** Appends the last batch through the usual fence. Nothing changes unless the result is `appended`. */
export function endSqliteJournal(path: string, last: EncodedBatch): AppendResult {
  const { journalId } = last;
  const ask = { path, journalId, bytesMax: undefined, unsafeSynchronous: undefined };
  const connection = openJournalDatabase(ask);
  try {
    connection.db.exec("BEGIN IMMEDIATE");
    const result = new SqliteStore(connection).append(last);
    if (result.kind === "appended") connection.db.exec(`${closing} COMMIT`);
    return result;
  } catch (error) {
    throw openError(path, error);
  } finally {
    closeJournalDatabase(connection);
  }
}

/** Returns the last batch of a journal that has ended, or undefined if it has not. */
export function endOfSqliteJournal(path: string): StoredBatch | undefined {
  if (!existsSync(path)) return undefined;
  const db = new DatabaseSync(path, { timeout: busyMs });
  try {
    if (Number(pragma(db, "PRAGMA user_version")) !== movedLayout) return undefined;
    // The writer may have been killed before its fsync. The end must be durable before anything rests on it.
    db.exec("PRAGMA synchronous = FULL; PRAGMA wal_checkpoint(FULL)");
    const bytes = pragma(db, "SELECT bytes FROM batch ORDER BY idx DESC LIMIT 1");
    return decodeBatch(bytes as Uint8Array); // The column is a blob.
  } catch (error) {
    throw openError(path, error);
  } finally {
    db.close();
  }
}
