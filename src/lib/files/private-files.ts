// Restricts Skein's files to their owner, because they contain inputs, outputs and secrets. This must not
// depend on the umask or on who created the directory: `mkdir` and systemd's StateDirectory= default to 0755.

import { chmodSync } from "node:fs";
import { makeDir } from "./make-dir.ts";

/** Creates the folder if needed, and restricts it to its owner. */
export function makePrivateDir(path: string): void {
  makeDir(path, 0o700);
  setMode(path, 0o700);
}

/** Restricts all files of an existing SQLite database. Older versions created them with the umask. */
export function makeDatabasePrivate(file: string): void {
  for (const end of ["", "-wal", "-shm", "-journal"]) setMode(`${file}${end}`, 0o600);
}

function setMode(path: string, mode: number): void {
  try {
    chmodSync(path, mode);
  } catch {
    // The file is missing, or it belongs to another user, which foreign-files.ts reports.
  }
}
