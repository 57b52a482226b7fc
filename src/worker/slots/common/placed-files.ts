// Tells a command's own files from the copies of its inputs, also after its slot has died. Only the former are worth
// keeping. The latter can be large, and a worker that crashes repeatedly would fill its disk with them.

import { chmodSync, existsSync, lstatSync, readdirSync, readFileSync, type Stats } from "node:fs";
import { unlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { orElse } from "../../../lib/untrusted.ts";
import { removeTreeSync } from "./remove-tree.ts";

/** The state of each entry of a working directory, by its relative path. */
export type PlacedStates = ReadonlyMap<string, string>;

export const placedName = "placed.json";

/**
 * A command can restore a file's mtime, but not its ctime. However, other slots change a shared file's ctime by linking
 * to it.
 */
export function stateOf(stats: Stats): string {
  if (stats.isDirectory()) return "directory";
  const { ino, mode, size, mtimeMs, nlink, ctimeMs } = stats;
  return `${ino} ${mode} ${size} ${mtimeMs} ${nlink === 1 && ctimeMs}`;
}

export function recordPlaced(attemptFolder: string, states: PlacedStates): void {
  try {
    writeFileSync(join(attemptFolder, placedName), JSON.stringify([...states]));
  } catch {
    // The disk is full. Without a complete record, a crash keeps the inputs too.
  }
}

/**
 * Deletes the unchanged inputs and $TMPDIR of an attempt whose processes are dead. Returns whether files of its command
 * remain. It follows no link, never throws, and keeps whatever it cannot judge.
 */
export function reduceToWritten(folder: string): boolean {
  try {
    if (!lstatSync(folder, { throwIfNoEntry: false })?.isDirectory()) return false;
    chmodSync(folder, 0o700);
    const hasOutputs = prune(join(folder, "out"), "", new Map());
    // Both are written between the placing of the inputs and the command's start.
    const hasStarted = ["input.json", placedName].some((name) => existsSync(join(folder, name)));
    if (!hasStarted && !hasOutputs) return false;
    const hasWritten = prune(join(folder, "work"), "", readPlaced(join(folder, placedName)));
    for (const name of ["tmp", placedName]) removeTreeSync(join(folder, name));
    return hasOutputs || hasWritten;
  } catch {
    return true; // Something belongs to another user, or the disk has failed.
  }
}

function readPlaced(path: string): PlacedStates {
  // The command may have replaced it, and reading a pipe would block.
  const read = () => (lstatSync(path).isFile() ? JSON.parse(readFileSync(path, "utf8")) : []);
  return orElse<PlacedStates>(() => new Map(read()), new Map());
}

/** Returns whether any file remains at or below this path. */
function prune(path: string, name: string, placed: PlacedStates): boolean {
  const stats = lstatSync(path, { throwIfNoEntry: false });
  if (!stats) return false;
  if (stats.isDirectory()) {
    chmodSync(path, stats.mode | 0o700);
    return readdirSync(path)
      .map((child) => prune(join(path, child), name === "" ? child : `${name}/${child}`, placed))
      .includes(true);
  }
  if (placed.get(name) !== stateOf(stats)) return true;
  unlinkSync(path);
  return false;
}
