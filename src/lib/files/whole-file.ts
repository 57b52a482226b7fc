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

/** Only the owner has access, regardless of the umask. */
const ownersAlone = 0o600;

/** Only one process at a time may write a given file, because the draft has a fixed name. */
export async function writeWhole(
  file: string,
  content: string | Uint8Array | AsyncIterable<Uint8Array>,
): Promise<void> {
  const draft = `${file}.draft`;
  try {
    const handle = await open(draft, "w", ownersAlone);
    try {
      await writeFile(handle, content);
      await handle.sync();
    } finally {
      await handle.close();
    }
    await renameDurably(draft, file);
  } catch (error) {
    await rm(draft, { force: true }).catch(() => {}); // The first error is more useful.
    throw error;
  }
}

/** The blocking variant, for use at startup. */
export function writeWholeSync(file: string, content: string): void {
  const draft = `${file}.draft`;
  writeDraft(draft, content);
  renameSync(draft, file);
  syncFolderSync(dirname(file));
}

/** Creates a file that several processes may race to create. Returns false if it already exists. */
export function makeWholeSync(file: string, content: string): boolean {
  const draft = `${file}.${randomBytes(4).toString("hex")}.draft`;
  writeDraft(draft, content);
  try {
    linkSync(draft, file);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    return makeWithoutLink(file, content, error);
  } finally {
    rmSync(draft, { force: true });
    syncFolderSync(dirname(file));
  }
}

/** Gives a finished and synced file its name. */
export async function renameDurably(draft: string, file: string): Promise<void> {
  await rename(draft, file);
  await syncFolder(dirname(file));
}

/** Until its folder is synced, a new file name can be lost in a power failure. */
export async function syncFolder(folder: string): Promise<void> {
  if (process.platform === "win32") return;
  const handle = await open(folder, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

export function syncFolderSync(folder: string): void {
  if (process.platform !== "win32") syncFileSync(folder);
}

export function syncFileSync(file: string): void {
  const handle = openSync(file, "r");
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
}

function writeDraft(draft: string, content: string, flag = "w"): void {
  const handle = openSync(draft, flag, ownersAlone);
  try {
    // A draft that was left behind may have another mode.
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
  if (!["EPERM", "ENOTSUP", "EOPNOTSUPP", "ENOSYS"].includes(code ?? "")) throw cause;
  try {
    writeDraft(file, content, "wx");
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    throw error;
  }
}
