// Removes folders that tasks left, including read-only ones such as a Go module cache (mode 0555).

import { chmodSync, readdirSync, rmSync } from "node:fs";
import { chmod, readdir, rm } from "node:fs/promises";
import { join } from "node:path";

const options = { recursive: true, force: true, maxRetries: 3 };

/** Removes as much as possible. Rejects if a file belongs to another user, such as a container's root. */
export async function removeTree(path: string): Promise<void> {
  try {
    await rm(path, options);
  } catch {
    await unlock(path);
    await rm(path, options);
  }
}

/** The synchronous version, for worker startup, when blocking is harmless. */
export function removeTreeSync(path: string): void {
  try {
    rmSync(path, options);
  } catch {
    unlockSync(path);
    rmSync(path, options);
  }
}

async function unlock(folder: string): Promise<void> {
  try {
    await chmod(folder, 0o700);
    for (const entry of await readdir(folder, { withFileTypes: true })) {
      if (entry.isDirectory()) await unlock(join(folder, entry.name));
    }
  } catch {
    // The path is not ours or is not a folder. The second removal reports the error.
  }
}

function unlockSync(folder: string): void {
  try {
    chmodSync(folder, 0o700);
    for (const entry of readdirSync(folder, { withFileTypes: true })) {
      if (entry.isDirectory()) unlockSync(join(folder, entry.name));
    }
  } catch {
    // As above.
  }
}
