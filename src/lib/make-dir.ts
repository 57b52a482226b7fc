// A folder and all that is missing above it.
//
// Node's own `recursive` never comes back where a parent exists and takes no children, as in /proc: it makes the
// parent, which is there, and tries again, for ever.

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
    // Else a power cut may take the folder with all that was made durable in it.
    syncFolderSync(dirname(folder));
  } catch {
    // A parent that may be entered but not read, as /home is on some machines.
  }
}
