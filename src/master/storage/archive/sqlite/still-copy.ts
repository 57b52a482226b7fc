// Copies the archive's file while the archive stays in use (O11). Peers, backups and cluster checkpoints all get such a
// copy. The WAL is checkpointed into the file, and then receives all writes until the copy is done. `VACUUM INTO` would
// block the archive for the duration of the copy.

import { fstatSync, read } from "node:fs";
import { open, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { writeAt } from "../../../../lib/files/positioned.ts";
import { limits } from "../../../../protocol/limits.ts";
import { checkRoom } from "../../free-space.ts";
import { diskError, StoreError } from "../../store-error.ts";
import { single, type ArchiveConnection } from "./connection.ts";
import type { ArchiveStore } from "./store.ts";

const readAt = promisify(read);
const sliceBytes = 8 * 1024 * 1024;

/** Everything must be committed, and no other copy may be under way. */
export async function copyStill({ connection, eraser }: ArchiveStore, path: string): Promise<void> {
  const { db } = connection;
  if (single(db, "PRAGMA wal_checkpoint(TRUNCATE)") !== 0) throw new Error("its file is busy");
  const pages = Number(single(db, "PRAGMA wal_autocheckpoint"));
  db.exec("PRAGMA wal_autocheckpoint = 0");
  eraser.isHeld = true;
  try {
    await copyBytes(connection, path);
  } catch (cause) {
    throw diskError(cause, "The archive cannot be copied");
  } finally {
    eraser.isHeld = false;
    if (db.isOpen) db.exec(`PRAGMA wal_autocheckpoint = ${pages}`);
  }
}

async function copyBytes({ db, fd }: ArchiveConnection, path: string): Promise<void> {
  const { size } = fstatSync(fd);
  // A small archive can still be backed up from a disk that is down to its reserve.
  const reserveBytes = Math.min(size, limits.diskReserveBytes);
  await rm(`${path}-wal`, { force: true });
  await using copy = await open(path, "w", 0o600);
  const slice = Buffer.allocUnsafeSlow(Math.min(size, sliceBytes));
  for (let at = 0; at < size;) {
    // The WAL grows meanwhile, so one check at the start is not enough.
    await checkRoom(dirname(path), size - at, "a copy of the archive", reserveBytes);
    const { bytesRead } = await readAt(fd, slice, 0, slice.length, at);
    if (!db.isOpen || bytesRead === 0) throw new Error("it was closed or truncated");
    await writeAt(copy, slice.subarray(0, bytesRead), at);
    // Otherwise the journal's next fsync could wait behind gigabytes of dirty pages.
    await copy.datasync();
    at += bytesRead;
  }
}

/**
 * Erases what a copy still has of deleted jobs, because a short-lived master may never finish its own sweep. Then
 * checks the copy. This blocks its thread, so it is not for a live archive.
 *
 * `quick_check` reads the file backward, one page at a time. It is therefore the slowest part of a copy that does not
 * fit into the system's cache.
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
