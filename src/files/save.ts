// Writes a stored file or folder to the local disk.
//
// - Bytes go to a hidden temporary file first, so a failed download leaves the destination as it was.
// - A link in the destination is never followed, so nothing is written outside it.

import { hash, randomUUID } from "node:crypto";
import { chmodSync, closeSync, fsync, lstatSync, open, renameSync } from "node:fs";
import { type Stats, writeFileSync } from "node:fs";
import { readdir, rename, rm, writeFile } from "node:fs/promises";
import { hostname } from "node:os";
import { dirname, join, resolve } from "node:path";
import { promisify } from "node:util";
import { makeDir } from "../lib/files/make-dir.ts";
import { backFromNow, shortStepSeconds } from "../lib/tar/ages.ts";
import { TarError } from "../lib/tar/format.ts";
import { unpackFolder } from "../lib/tar/unpack.ts";
import { isPidFree } from "../lib/own-process.ts";
import { SkeinError } from "../protocol/errors.ts";
import { checkFileName } from "./file-name.ts";

type Bytes = AsyncIterable<Uint8Array>;

interface SmallFile {
  readonly bytes: Uint8Array;
  readonly isSynced: boolean;
}

let hostMark: string | undefined;

/** A folder is merged into an existing one, as by `tar x`. A file from a stream is synced before it gets its name. */
export async function saveFile(
  content: Bytes | SmallFile,
  path: string,
  isFolder: boolean,
  mode?: number,
): Promise<void> {
  const bytes = "isSynced" in content ? content.bytes : content;
  const target = resolve(path);
  const old = whatIsAt(target);
  // Renaming would replace the device or the pipe itself.
  if (!isFolder && old && isDevice(target, old)) return writeFile(target, bytes).catch(asFinal);
  checkReplaceable(path, old, isFolder);
  // An existing folder may be a mount point, and a rename cannot cross disks.
  const parent = old?.isDirectory() ? target : dirname(target);
  if (!whatIsAt(parent)) makeDir(parent);
  const temp = tempPathIn(parent);
  try {
    if (isFolder && !(bytes instanceof Uint8Array)) {
      await unpackFolder(bytes, temp, { dating: old && backFromNow(shortStepSeconds) });
      // The first pass finds conflicts before anything is replaced.
      await merge(temp, target, true, async () => {});
      return await merge(temp, target, true, rename);
    }
    const replacing = old?.isFile() ? modeOver(old.mode, mode) : undefined;
    const options = { flag: "wx", mode: replacing ?? mode };
    if ("isSynced" in content) await writeSmall(temp, content, options.mode);
    else await writeFile(temp, bytes, { ...options, flush: true });
    if (replacing !== undefined) chmodSync(temp, replacing);
    checkReplaceable(path, whatIsAt(target), false);
    renameSync(temp, target);
  } catch (error) {
    if (error instanceof TarError)
      throw new SkeinError("invalid", error.message, { hint: error.hint });
    // The user knows the destination, not the temporary file.
    if (error instanceof Error && "syscall" in error) Object.assign(error, { path });
    throw error;
  } finally {
    if (whatIsAt(temp)) await rm(temp, { recursive: true, force: true });
  }
}

/** Only the slow calls go to the thread pool. Syncs that overlap there can share a commit of the file system. */
async function writeSmall(path: string, { bytes, isSynced }: SmallFile, mode?: number) {
  if (!isSynced) return writeFileSync(path, bytes, { flag: "wx", mode });
  const handle = await promisify(open)(path, "wx", mode);
  try {
    writeFileSync(handle, bytes);
    await promisify(fsync)(handle);
  } finally {
    closeSync(handle);
  }
}

export function tempPathIn(folder: string): string {
  return join(folder, `.skein-${markOfHost()}-${process.pid}-${randomUUID().slice(-12)}.draft`);
}

/** Removes the temporary files that killed processes of this machine have left in a folder. */
export async function sweepTempFiles(folder: string): Promise<void> {
  const pattern = new RegExp(`^\\.skein-${markOfHost()}-(\\d+)-\\w+\\.draft$`);
  // A folder that is missing, or a temporary file of another user, is no reason not to save.
  for (const name of await readdir(folder).catch(() => [])) {
    const [, pid] = pattern.exec(name) ?? [];
    if (pid === undefined || !isPidFree(Number(pid))) continue;
    await rm(join(folder, name), { recursive: true }).catch(() => {});
  }
}

/**
 * Identifies this machine in temporary names. On a shared disk, a process id cannot show whether another machine's file
 * is in use.
 */
function markOfHost(): string {
  return (hostMark ??= hash("sha256", hostname()).slice(0, 8));
}

/** A private file stays private when it is replaced. Without a mode of its own, a file gets the old one. */
function modeOver(old: number, mode: number | undefined): number {
  if (mode === undefined) return old & 0o777;
  return mode & (0o700 | (old & 0o040 ? 0o070 : 0) | (old & 0o004 ? 0o007 : 0));
}

/** Returns the path in `folder` for a name that came from the cluster. It refuses to pass through a link. */
export async function pathBelow(folder: string, name: string): Promise<string> {
  let parent = folder;
  for (const part of checkFileName(name).split("/").slice(0, -1)) {
    parent = join(parent, part);
    checkReplaceable(parent, whatIsAt(parent), true);
  }
  return join(folder, name);
}

export function whatIsAt(path: string): Stats | undefined {
  return lstatSync(path, { throwIfNoEntry: false });
}

function isDevice(path: string, stats: Stats): boolean {
  if (stats.isSymbolicLink()) return /^\/(dev\/std(out|err)|(dev|proc\/\w+)\/fd\/\d+)$/.test(path);
  return !stats.isFile() && !stats.isDirectory();
}

/** Bytes that were written to a device cannot be undone, so a damaged download must not be retried. */
function asFinal(cause: unknown): never {
  if (!(cause instanceof SkeinError) || cause.code !== "payload_differs") throw cause;
  throw new SkeinError("conflict", cause.message, { cause, hint: cause.hint });
}

export function checkReplaceable(path: string, old: Stats | undefined, isFolder: boolean): void {
  if (!old || old.isDirectory() === isFolder) return;
  const is = old.isDirectory() ? "directory" : old.isSymbolicLink() ? "link" : "file";
  const message = `A ${isFolder ? "directory" : "file"} cannot be saved as ${path}, which is a ${is}.`;
  throw new SkeinError("conflict", message, {
    hint: `Move that ${is} out of the way, or choose another path.`,
  });
}

async function merge(
  from: string,
  to: string,
  isFolder: boolean,
  move: (from: string, to: string) => Promise<void>,
): Promise<void> {
  const old = whatIsAt(to);
  checkReplaceable(to, old, isFolder);
  if (!old || !isFolder) return move(from, to);
  for (const entry of await readdir(from, { withFileTypes: true }))
    await merge(join(from, entry.name), join(to, entry.name), entry.isDirectory(), move);
}
