// Durably creates a folder and any missing parents.
//
// Node's `recursive` option would not sync the parents of the folders that it makes.

import { existsSync, mkdirSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { syncFolderSync } from "./whole-file.ts";

export function makeDir(path: string, mode?: number): void {
  const folder = resolve(path);
  try {
    make(folder, mode);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    // Another process may have made the parent meanwhile, so try once more in any case.
    if (!existsSync(dirname(folder))) makeDir(dirname(folder), mode);
    make(folder, mode);
  }
}

function make(folder: string, mode: number | undefined): void {
  try {
    mkdirSync(folder, mode);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return;
    throw error;
  }
  try {
    // Otherwise a power failure could lose the folder, including the files synced inside it.
    syncFolderSync(dirname(folder));
  } catch {
    // The parent may be searchable but not readable, as /home is on some machines.
  }
}
