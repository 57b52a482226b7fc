// Creates a journal that starts at a later index, for restoring a backup. Earlier indexes count as trimmed.

import type { EncodedBatch } from "../journal.ts";
import { closeJournalDatabase, openJournalDatabase, pragma } from "./connection.ts";
import { JournalHalt } from "../halt.ts";

/** Throws if the file already holds batches. */
export function beginSqliteJournal(path: string, first: EncodedBatch): void {
  const { journalId, index, term, batchId, hash, bytes } = first;
  const ask = { path, journalId, bytesMax: undefined, unsafeSynchronous: undefined };
  const connection = openJournalDatabase(ask);
  const { db } = connection;
  try {
    if (Number(pragma(db, "SELECT count(*) FROM batch")) > 0) {
      throw new JournalHalt("preflight", {
        what: `cannot create a journal at ${path}`,
        why: "one already exists",
        todo: "Choose another directory; nothing was changed",
      });
    }
    db.exec("BEGIN IMMEDIATE");
    db.prepare("INSERT INTO batch (idx, term, id, hash, bytes) VALUES (?, ?, ?, ?, ?)").run(
      index,
      term,
      Buffer.from(batchId, "hex"),
      Buffer.from(hash, "hex"),
      bytes,
    );
    db.prepare("UPDATE meta SET value = ? WHERE key = 'trimmed'").run(index - 1);
    db.exec("COMMIT");
    db.exec("PRAGMA wal_checkpoint(TRUNCATE)");
  } finally {
    closeJournalDatabase(connection);
  }
}
