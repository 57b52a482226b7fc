// Writes files atomically and durably. After a crash or power failure, a file has its old or its new content.
// The bytes are synced before the rename, and the rename is synced before the call returns.

import { randomBytes } from "node:crypto";
import {
  closeSync,
  fchmodSync,
  fsyncSync,
  linkSync,
  openSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { open, rename, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { isWindows } from "../platform.ts";

/** Only the owner has access, regardless of the umask. */
const ownersAlone = 0o600;
/** The pauses between the tries of a rename, about three seconds in all. */
const renamePausesMs = [1, 2, 5, 10, 20, 50, 100, 200, 400, 800, 1_500];

/** Only one process at a time may write a given file, because the temporary file has a fixed name. */
export async function writeWhole(
  file: string,
  content: string | Uint8Array | AsyncIterable<Uint8Array>,
): Promise<void> {
  const temp = `${file}.draft`;
  try {
    const handle = await open(temp, "w", ownersAlone);
    try {
      await writeFile(handle, content);
      await handle.sync();
    } finally {
      await handle.close();
    }
    await renameDurably(temp, file);
  } catch (error) {
    await rm(temp, { force: true }).catch(() => {}); // The first error is more useful.
    throw error;
  }
}

/** The blocking variant, for use at startup. */
export function writeWholeSync(file: string, content: string): void {
  const temp = `${file}.draft`;
  writeTempFile(temp, content);
  renameOverSync(temp, file);
  syncFolderSync(dirname(file));
}

/** Creates a file that several processes may race to create. Returns false if it already exists. */
export function makeWholeSync(file: string, content: string): boolean {
  const temp = `${file}.${randomBytes(4).toString("hex")}.draft`;
  try {
    writeTempFile(temp, content);
    linkSync(temp, file);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    return makeWithoutLink(file, content, error);
  } finally {
    rmSync(temp, { force: true });
    syncFolderSync(dirname(file));
  }
}

/** Gives a finished and synced file its name. */
export async function renameDurably(temp: string, file: string): Promise<void> {
  await renameOver(temp, file);
  await syncFolder(dirname(file));
}

/** Windows refuses a rename while a reader or a virus scanner has the target open, so it is retried there. */
async function renameOver(from: string, to: string): Promise<void> {
  for (const pauseMs of renamePausesMs) {
    try {
      return await rename(from, to);
    } catch (error) {
      if (!isInUse(error)) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
  await rename(from, to);
}

export function renameOverSync(from: string, to: string): void {
  for (const pauseMs of renamePausesMs) {
    try {
      return renameSync(from, to);
    } catch (error) {
      if (!isInUse(error)) throw error;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseMs);
  }
  renameSync(from, to);
}

function isInUse(error: unknown): boolean {
  const { code = "" } = error as NodeJS.ErrnoException;
  return isWindows && ["EPERM", "EACCES", "EBUSY"].includes(code);
}

/** Until its folder is synced, a new file name can be lost in a power failure. */
export async function syncFolder(folder: string): Promise<void> {
  if (isWindows) return;
  const handle = await open(folder, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

export function syncFolderSync(folder: string): void {
  if (!isWindows) syncFileSync(folder);
}

export function syncFileSync(file: string): void {
  // Windows syncs only through a descriptor that may write.
  const handle = openSync(file, isWindows ? "r+" : "r");
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
}

function writeTempFile(temp: string, content: string, flag = "w"): void {
  const handle = openSync(temp, flag, ownersAlone);
  try {
    // A temporary file that was left behind may have another mode.
    fchmodSync(handle, ownersAlone);
    writeFileSync(handle, content);
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
}

/** The fallback for file systems without hard links. The file is briefly visible without its content. */
function makeWithoutLink(file: string, content: string, cause: unknown): boolean {
  const { code } = cause as NodeJS.ErrnoException;
  // Windows reports EISDIR on FAT and exFAT.
  if (!["EPERM", "ENOTSUP", "EOPNOTSUPP", "ENOSYS", "EISDIR"].includes(code ?? "")) throw cause;
  try {
    writeTempFile(file, content, "wx");
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    throw error;
  }
}
