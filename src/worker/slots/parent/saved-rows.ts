// The file in which a slot saves the rows that it has not sent yet (../common/rows.ts). It has no name, so only
// the worker and the slot can reach it, and it vanishes with them.

import { closeSync, fstatSync, openSync, readSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { rowsFile } from "../common/rows.ts";

/** Creates the file and passes it to `start`, which starts the slot's process. */
export function withRowsFile<Child>(folder: string, start: (fd: number) => Child): [Child, number] {
  const path = join(folder, "rows");
  const fd = openSync(path, "wx+", 0o600);
  try {
    unlinkSync(path);
    return [start(fd), fd];
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}

/** Reads the file and closes it. */
export function takeSavedRows(fd: number): Uint8Array {
  try {
    const bytes = new Uint8Array(Math.min(fstatSync(fd).size, 2 * rowsFile.bytes));
    return bytes.subarray(0, readSync(fd, bytes, 0, bytes.length, 0));
  } catch {
    // The disk has failed. The oldest unfinished attempt is then blamed for the crash.
    return new Uint8Array(0);
  } finally {
    closeSync(fd);
  }
}
