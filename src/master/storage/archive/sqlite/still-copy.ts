// Copies the archive's file for a cluster checkpoint while the archive continues (O11). The WAL is emptied into the
// file, and then takes all writes until the copy is done. `VACUUM INTO` would block the archive for as long.

import { read } from "node:fs";
import { open } from "node:fs/promises";
import { promisify } from "node:util";
import { writeAt } from "../../../../lib/files/write-at.ts";
import { diskError, StoreError } from "../../store-error.ts";
import { single } from "./connection.ts";
import type { ArchiveStore } from "./store.ts";

const readAt = promisify(read);
const sliceBytes = 4 * 1024 * 1024;

/** Everything must be committed. Returns the copy's watermark. */
export async function copyStill(store: ArchiveStore, path: string): Promise<number> {
  const { connection, eraser, added } = store;
  const { db } = connection;
  if (eraser.isHeld || single(db, "PRAGMA wal_checkpoint(TRUNCATE)") !== 0) {
    throw new Error("its file is busy");
  }
  const pages = Number(single(db, "PRAGMA wal_autocheckpoint"));
  db.exec("PRAGMA wal_autocheckpoint = 0");
  eraser.isHeld = true;
  try {
    await using copy = await open(path, "w", 0o600);
    const slice = Buffer.allocUnsafeSlow(sliceBytes);
    for (let at = 0; db.isOpen;) {
      const { bytesRead } = await readAt(eraser.fd, slice, 0, sliceBytes, at);
      if (bytesRead === 0 && db.isOpen) return added;
      await writeAt(copy, slice.subarray(0, bytesRead), at);
      at += bytesRead;
    }
    throw new Error("it was closed");
  } catch (cause) {
    throw diskError(cause, "The archive cannot be copied");
  } finally {
    eraser.isHeld = false;
    if (db.isOpen) db.exec(`PRAGMA wal_autocheckpoint = ${pages}`);
  }
}

/**
 * Erases what a copy still has of deleted jobs, because a short-lived master may never finish its own sweep. Then
 * checks the copy. This blocks its thread, so it is not for a live archive.
 */
export function finishCopy(store: ArchiveStore): void {
  const { connection, eraser } = store;
  while (store.clearSlice(1_000)) store.commit();
  store.commit();
  eraser.beginSweep();
  while (eraser.sweepSlice());
  store.commit();
  single(connection.db, "PRAGMA wal_checkpoint(TRUNCATE)");
  const verdict = String(single(connection.db, "PRAGMA quick_check(1)"));
  if (verdict === "ok") return;
  throw new StoreError("corrupt", {
    what: "The copy of the archive is corrupt",
    why: verdict.replaceAll("\n", " "),
    todo: "Check this master's disk",
  });
}
