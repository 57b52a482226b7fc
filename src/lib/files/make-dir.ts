// Durably creates a folder and any missing parents.
//
// Node's `recursive` option loops forever if a parent exists but accepts no children, as in /proc.

import { existsSync, mkdirSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { syncFolderSync } from "./whole-file.ts";

export function makeDir(path: string, mode?: number): void {
  const folder = resolve(path);
  try {
    make(folder, mode);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EEXIST") return;
    if (code !== "ENOENT" || existsSync(dirname(folder))) throw error;
    makeDir(dirname(folder), mode);
    make(folder, mode);
  }
}

function make(folder: string, mode: number | undefined): void {
  mkdirSync(folder, mode);
  try {
    // Otherwise a power failure could lose the folder, including the files synced inside it.
    syncFolderSync(dirname(folder));
  } catch {
    // The parent may be searchable but not readable, as /home is on some machines.
  }
}
