// What Skein writes is its owner's alone: inputs, outputs and secrets are in it. That must not depend on the umask, nor
// on who made the directory: an administrator's `mkdir` and systemd's StateDirectory= give 0755.

import { chmodSync } from "node:fs";
import { makeDir } from "./make-dir.ts";

/** A folder that nobody else can enter, whatever its mode was. */
export function makePrivateDir(path: string): void {
  makeDir(path, 0o700);
  setMode(path, 0o700);
}

/** All files of a SQLite database that is there already: an older version made them by the umask. */
export function makeDatabasePrivate(file: string): void {
  for (const end of ["", "-wal", "-shm", "-journal"]) setMode(`${file}${end}`, 0o600);
}

function setMode(path: string, mode: number): void {
  try {
    chmodSync(path, mode);
  } catch {
    // It is not there, or belongs to another user: foreign-files.ts finds that out.
  }
}
