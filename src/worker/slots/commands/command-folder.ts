// Creates and removes the folder of a command's attempt. No path is used twice.
//
//   <slot>/a<seq>/work    working directory    <slot>/a<seq>/out         $SKEIN_OUT
//   <slot>/a<seq>/tmp     $TMPDIR              <slot>/a<seq>/input.json  $SKEIN_INPUT
//
// Creating and removing four directories costs more than a short command. So an attempt may empty its folder and pass
// it on, under a new name. It stays within one job, because nothing here checks ACLs and extended attributes.

import { lstatSync, mkdirSync, readdirSync, renameSync, rmdirSync, unlinkSync } from "node:fs";
import { sep } from "node:path";
import { slotFolder } from "../child/own-folder.ts";
import { removeTree } from "../common/remove-tree.ts";

const subfolders = ["tmp", "out", "work"] as const;
/** Emptying a folder blocks the slot, so one with more entries than this is removed in the background. */
const entriesMax = 24;

/** The empty folder that the last attempt has passed on. */
let spare: { readonly path: string; readonly job: string; readonly identity: string } | undefined;

/** Unlike `join`, this does not normalize the folder's long path again. */
export function pathIn(folder: string, name: (typeof subfolders)[number] | "input.json"): string {
  return folder + sep + name;
}

export class CommandFolder {
  readonly path: string;
  readonly #job: string;
  readonly #seq: number;
  readonly #identity: string;

  /** Throws if the folder cannot be created. */
  constructor(job: string, seq: number) {
    this.path = `${slotFolder}${sep}a${seq}`;
    this.#job = job;
    this.#seq = seq;
    this.#identity = takeSpare(job, this.path) ?? create(this.path);
  }

  remove(): Promise<void> {
    return discard(this.path);
  }

  /** Like `remove`, for a command of which no process can be left. */
  async passOn(): Promise<void> {
    const path = `${slotFolder}${sep}spare-${this.#seq}`;
    try {
      // This also rules out links, which must not be followed.
      if (identityOf(this.path) === this.#identity && empty(this.path)) {
        renameSync(this.path, path);
        spare = { path, job: this.#job, identity: this.#identity };
        return;
      }
    } catch {
      // The command has removed or locked something.
    }
    await this.remove();
  }
}

/** Moves the spare folder to `path`, and returns its identity. */
function takeSpare(job: string, path: string): string | undefined {
  const taken = spare;
  spare = undefined;
  if (!taken) return undefined;
  try {
    if (taken.job === job) {
      renameSync(taken.path, path);
      return taken.identity;
    }
  } catch {
    // A cleaner of old files has removed it.
  }
  void discard(taken.path);
  return undefined;
}

function create(folder: string): string {
  for (const path of directoriesOf(folder)) mkdirSync(path, { recursive: true });
  return identityOf(folder);
}

function directoriesOf(folder: string): string[] {
  return [folder, ...subfolders.map((name) => pathIn(folder, name))];
}

/** A text that changes if one of the directories is replaced, or gets another mode or owner. */
function identityOf(folder: string): string {
  const stats = directoriesOf(folder).map((path) => lstatSync(path));
  return stats.map(({ ino, mode, uid, gid }) => `${ino} ${mode} ${uid} ${gid}`).join();
}

/** Returns false, and removes nothing, if the folder has more than a few entries. */
function empty(folder: string): boolean {
  const kept = directoriesOf(folder);
  const directories = [...kept];
  const files: string[] = [];
  // The loop also visits the directories that it appends.
  for (const directory of directories) {
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      const path = directory + sep + entry.name;
      if (!kept.includes(path)) (entry.isDirectory() ? directories : files).push(path);
    }
    if (directories.length + files.length > entriesMax) return false;
  }
  for (const file of files) unlinkSync(file);
  for (const directory of directories.slice(kept.length).toReversed()) rmdirSync(directory);
  return true;
}

/** Never rejects. Anything left over is removed with the slot's folder. */
function discard(folder: string): Promise<void> {
  return removeTree(folder).catch(() => {});
}
