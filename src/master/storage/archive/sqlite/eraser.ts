// Ensures that no data of deleted jobs remains in the archive's file or WAL (A9). This has no cost for an archive in
// which nothing is deleted.
//
// Rows are overwritten as they are deleted. A sweep then empties the WAL and clears the unused bytes of the entire file,
// in slices. It goes from the end to the start, because shrinking the file moves pages toward the start. The request for
// a sweep is committed with the deletion, so a restart begins the sweep again.

import { begin, single, type ArchiveConnection } from "./connection.ts";
import { clearPages } from "./unused-bytes.ts";

/** A slice reads 32 MiB. */
const slicePages = 2_048;

export class Eraser {
  readonly #connection: ArchiveConnection;
  /** The next page of the sweep that is under way. */
  #next = 0;
  #hasDeletedSince = false;
  isWanted = false;
  /** Set while the file is being copied and must not change. No slice may be swept then. */
  isHeld = false;

  constructor(connection: ArchiveConnection) {
    this.#connection = connection;
    this.drop();
  }

  /** Loads what is committed. */
  drop(): void {
    const sql = "SELECT 1 FROM meta WHERE key = 'erasing'";
    this.isWanted = single(this.#connection.db, sql) !== undefined;
    this.#hasDeletedSince = true;
  }

  /** Call this in the transaction that deletes a job. */
  want(): void {
    if (!this.isWanted) this.#connection.db.exec("INSERT INTO meta VALUES ('erasing', 1)");
    this.isWanted = this.#hasDeletedSince = true;
  }

  /** Overwrites what `remove` deletes, if a sweep is requested. That doubles the writes, so ordinary pruning skips it. */
  overwriting<T>(remove: () => T): T {
    if (!this.isWanted) return remove();
    const { db } = this.#connection;
    db.exec("PRAGMA secure_delete = ON");
    try {
      return remove();
    } finally {
      db.exec("PRAGMA secure_delete = OFF");
    }
  }

  /** No deleted job may have rows left. */
  beginSweep(): void {
    this.#next = Infinity;
    this.#hasDeletedSince = false;
  }

  /** Everything must be committed. Returns false when the sweep is over. */
  sweepSlice(): boolean {
    const { db, fd } = this.#connection;
    const isBusy = single(db, "PRAGMA wal_checkpoint(TRUNCATE)") !== 0;
    if (isBusy) return true;
    this.#next = clearPages(fd, this.#next, slicePages);
    db.exec("PRAGMA shrink_memory");
    if (this.#next > 0) return true;
    if (this.#hasDeletedSince) return false;
    begin(this.#connection);
    db.exec("DELETE FROM meta WHERE key = 'erasing'");
    this.isWanted = false;
    return false;
  }
}
