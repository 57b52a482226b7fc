// Makes an input that all tasks of a worker share appear in a working folder as real files and folders. A symbolic
// link would be cheaper, but `find`, `tar` and `cp -r` do not follow it, and then succeed with a wrong result.

import { constants, lstatSync, readdirSync } from "node:fs";
import { copyFile, link, lutimes, mkdir, readlink, symlink, unlink } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { FileRef } from "../../../protocol/data/values.ts";
import { eachLimited } from "../common/each-limited.ts";

const mib = 1_024 * 1_024;
/** Each new hard link changes a file's ctime, for which the tar of a concurrent task may fail. A copy does not. */
const folderCopyBytesMax = 64 * mib;
/** A sandbox mounts inputs read-only, which rules out hard links. */
const sandboxCopyBytesMax = 256 * mib;
const entriesMax = 100_000;

/** Returns false, and creates nothing, if the input is too large to be mirrored for each attempt. */
export async function mirrorInput(
  from: string,
  to: string,
  { size, encoding }: FileRef,
): Promise<boolean> {
  const entries = await list(from);
  if (!entries) return false;
  const isSmall = encoding === "tar" && size <= folderCopyBytesMax;
  const first = entries.find(({ stats }) => stats.isFile());
  const links = !isSmall && (!first || (await canLink(join(from, first.name), to)));
  if (!links && size > sandboxCopyBytesMax) return false;
  const folders = entries.filter(({ stats }) => stats.isDirectory());
  for (const { name, stats } of folders) await mkdir(join(to, name), stats.mode);
  await eachLimited(entries, async ({ name, stats }) => {
    const [source, target] = [join(from, name), join(to, name)];
    if (stats.isSymbolicLink()) return symlink(await readlink(source), target);
    if (!stats.isFile()) return;
    if (links) return link(source, target);
    await copyFile(source, target, constants.COPYFILE_FICLONE | constants.COPYFILE_EXCL);
    await setTime(target, stats.mtimeMs);
  });
  await eachLimited(folders, ({ name, stats }) => setTime(join(to, name), stats.mtimeMs));
  return true;
}

/** Lists a path and everything below it, with each folder before its entries. */
async function list(root: string) {
  const names = [""];
  const entries = [];
  for (const name of names) {
    const stats = lstatSync(join(root, name));
    if (entries.push({ name, stats }) % 1_000 === 0) await nextTurn();
    if (!stats.isDirectory()) continue;
    for (const child of readdirSync(join(root, name))) names.push(join(name, child));
    if (names.length > entriesMax) return undefined;
  }
  return entries;
}

async function canLink(file: string, free: string): Promise<boolean> {
  const isLinked = await tryLink(file, free);
  if (isLinked) await unlink(free);
  return isLinked;
}

export async function tryLink(from: string, to: string): Promise<boolean> {
  try {
    await link(from, to);
    return true;
  } catch {
    return false; // A folder cannot have a hard link, and neither can a file on another mount.
  }
}

function setTime(path: string, ms: number): Promise<void> {
  return lutimes(path, ms / 1_000, ms / 1_000);
}
