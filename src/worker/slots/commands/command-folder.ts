// Creates and removes the folder of a command's attempt. No folder is used twice, because a server to which a
// command has handed work, such as tmux, may still have it open.
//
//   <slot>/a<seq>/work    working directory    <slot>/a<seq>/out         $SKEIN_OUT
//   <slot>/a<seq>/tmp     $TMPDIR              <slot>/a<seq>/input.json  $SKEIN_INPUT
//   <slot>/a<seq>/placing and placed.json, if the command has input files (../common/placed-files.ts)

import { lstatSync, mkdirSync } from "node:fs";
import { readdir, rmdir, unlink } from "node:fs/promises";
import { sep } from "node:path";
import { placedName } from "../common/placed-files.ts";
import { removeTree } from "../common/remove-tree.ts";

const subfolders = ["tmp", "out", "work"] as const;

/** Unlike `join`, this does not normalize the folder's long path again. */
export function pathIn(folder: string, name: (typeof subfolders)[number] | "input.json"): string {
  return folder + sep + name;
}

export function createFolder(folder: string): void {
  for (const path of [folder, ...subfolders.map((name) => pathIn(folder, name))])
    mkdirSync(path, { recursive: true });
}

/**
 * The first removal starts immediately, and those that follow within this time start together. Waking the thread pool
 * for each short command would take a fifth of the slot's CPU, and such commands leave little on the disk.
 */
const gatherMs = 100;
/** Undefined if no removal has started lately. */
let gathered: string[] | undefined;

/** Removes the folder in the background. Anything left over is removed with the slot's folder. */
export function removeFolder(folder: string): void {
  if (gathered) gathered.push(folder);
  else removeAll([folder]);
}

function removeAll(folders: readonly string[]): void {
  gathered = undefined;
  if (folders.length === 0) return;
  for (const folder of folders) void remove(folder);
  gathered = [];
  setTimeout(removeAll, gatherMs, gathered).unref();
}

/** Never rejects. */
async function remove(folder: string): Promise<void> {
  try {
    await removeUsual(folder);
  } catch {
    // The command has added to the top folder, or removed or locked something.
    await removeTree(folder).catch(() => {});
  }
}

/**
 * Most commands leave only their inputs, and a recursive `rm` makes more than twice as many trips to the thread pool.
 * Synchronous calls would hold up the next command, because freeing a directory's block may wait for the disk.
 */
async function removeUsual(folder: string): Promise<void> {
  // If the command has replaced the folder with a link, that must not be followed.
  if (!lstatSync(folder).isDirectory()) return unlink(folder);
  const removals = subfolders.map((name) => removeWithFiles(pathIn(folder, name)));
  await Promise.allSettled([...removals, unlink(pathIn(folder, "input.json"))]);
  await rmdir(folder).catch(() => unlink(folder + sep + placedName).then(() => rmdir(folder)));
}

async function removeWithFiles(folder: string): Promise<void> {
  try {
    await rmdir(folder);
  } catch (error) {
    // A link gives another code.
    if ((error as NodeJS.ErrnoException).code !== "ENOTEMPTY") throw error;
    await removeFilled(folder);
  }
}

async function removeFilled(folder: string): Promise<void> {
  const removals = (await readdir(folder, { withFileTypes: true })).map((entry) =>
    (entry.isDirectory() ? removeFilled : unlink)(folder + sep + entry.name),
  );
  await Promise.allSettled(removals);
  await rmdir(folder);
}
