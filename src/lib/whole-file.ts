// Files that are whole or not there. Whoever reads one after a crash or a power cut finds the old content or the new
// one, never an empty file: the bytes are on the disk before the name is, and the name before the call is over.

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
import { open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";

/** Its owner's alone, whatever the umask says. */
const ownersAlone = 0o600;

/** Only one process at a time may write a file. Its draft stands beside it. */
export async function writeWhole(file: string, content: string | Uint8Array): Promise<void> {
  const draft = `${file}.draft`;
  try {
    const handle = await open(draft, "w", ownersAlone);
    try {
      await handle.writeFile(content);
      await handle.sync();
    } finally {
      await handle.close();
    }
    await renameDurably(draft, file);
  } catch (error) {
    await rm(draft, { force: true }).catch(() => {}); // the first error says more
    throw error;
  }
}

/** For a start, when nothing else waits. */
export function writeWholeSync(file: string, content: string): void {
  const draft = `${file}.draft`;
  writeDraft(draft, content);
  renameSync(draft, file);
  syncFolderSync(dirname(file));
}

/** Makes a file that several processes may want to make; false where there is one already. */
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

/** A new name in a folder may be lost with the power until the folder is synced. */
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
  if (process.platform === "win32") return;
  const handle = openSync(folder, "r");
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

/** Some file systems have no links: the file then exists for a moment before its content does. */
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
