// Tells a command's own files from the copies of its inputs, also after its slot has died. Only the former are worth
// keeping. The latter can be large, and a worker that crashes repeatedly would fill its disk with them.

import { chmodSync, existsSync, lstatSync, readdirSync, readFileSync, type Stats } from "node:fs";
import { renameSync, unlinkSync, writeFileSync } from "node:fs";
import { join, sep } from "node:path";
import { orElse } from "../../../lib/untrusted.ts";

/** The state of each entry of a working directory, by its relative path. */
export type PlacedStates = ReadonlyMap<string, string>;

export const placedName = "placed.json";
/** Only its presence proves that the command has not started, because a command can delete any file that it is given. */
const placingName = "placing";

/**
 * A command can restore a file's mtime, but not its ctime. However, other slots change a shared file's ctime by linking
 * to it.
 */
export function stateOf(stats: Stats): string {
  if (stats.isDirectory()) return "directory";
  const { ino, mode, size, mtimeMs, nlink, ctimeMs } = stats;
  return `${ino} ${mode} ${size} ${mtimeMs} ${nlink === 1 && ctimeMs}`;
}

/** Call this before the first input is placed. A crash then keeps nothing, until `endPlacing` is called. */
export function beginPlacing(attemptFolder: string): void {
  writeFileSync(attemptFolder + sep + placingName, "");
}

/** If this throws, the command must not start. */
export function endPlacing(attemptFolder: string): void {
  unlinkSync(attemptFolder + sep + placingName);
}

export function recordPlaced(attemptFolder: string, states: PlacedStates): void {
  try {
    writeFileSync(attemptFolder + sep + placedName, JSON.stringify([...states]));
  } catch {
    // The disk is full. Without a complete record, a crash keeps the inputs too.
  }
}

/**
 * Removes the unchanged inputs and $TMPDIR from the folder of an attempt whose processes have been killed. Returns whether
 * files of its command remain. It follows no link, never throws, and keeps whatever it cannot judge.
 */
export function reduceToWritten(folder: string): boolean {
  try {
    if (!lstatSync(folder, { throwIfNoEntry: false })?.isDirectory()) return false;
    chmodSync(folder, 0o700);
    if (existsSync(join(folder, placingName))) return false;
    const hasWritten = prune(join(folder, "work"), "", readPlaced(join(folder, placedName)));
    if (!hasWritten && !prune(join(folder, "out"), "", new Map())) return false;
    // They go with the slot's folder. Deleting a large tree here would block the worker.
    for (const name of ["tmp", placedName])
      orElse(() => renameSync(join(folder, name), `${folder}-${name}`), undefined);
    return true;
  } catch {
    return true; // Something is locked or belongs to another user, or the disk has failed.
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
  if (!stats) return name !== ""; // A name that is not UTF-8 is listed, but not found.
  const isPlaced = placed.get(name) === stateOf(stats);
  if (!stats.isDirectory()) {
    if (isPlaced) unlinkSync(path);
    return !isPlaced;
  }
  const remains = (child: string) =>
    prune(join(path, child), name === "" ? child : `${name}/${child}`, placed);
  // A directory of the command has no inputs. It may be large, and its mode is not ours to change.
  if (name !== "" && !isPlaced) return readdirSync(path).some(remains);
  chmodSync(path, stats.mode | 0o700);
  return readdirSync(path).map(remains).includes(true);
}
