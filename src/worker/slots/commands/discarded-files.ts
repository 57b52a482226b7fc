// Finds the files that a command wrote to its temporary working directory, where they are lost. The same command line
// keeps them in a shell. For a command without files, this costs one listing of an empty directory.

import { type Dirent, lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";

const namesMax = 3;

/** Files that were placed in the directory before the command started. */
export interface PlacedFiles {
  /** Whether the path is that of a read-only input. It may be a large tree, so only new names in it are noticed. */
  isMirror(path: string): boolean;
}

/** Call this before the command starts. The returned function names some of the files that have changed since. */
export function watchForWrites(folder: string, placed?: PlacedFiles): () => string[] {
  const before = placed && new Map(filesIn(folder, placed));
  return () => {
    const written: string[] = [];
    for (const [name, state] of filesIn(folder, placed)) {
      if (before?.get(name) !== state && written.push(name) === namesMax) break;
    }
    return written;
  };
}

/** Yields each file's name with a text that changes when the file is written or replaced. */
function* filesIn(root: string, placed?: PlacedFiles): Generator<[name: string, state: string]> {
  const folders = [{ name: "", path: root, onlyNames: !placed }];
  for (const folder of folders) {
    for (const entry of entriesIn(folder.path)) {
      // Python writes this whenever it imports a module that was sent along.
      if (entry.name === "__pycache__") continue;
      const [name, path] = [join(folder.name, entry.name), join(folder.path, entry.name)];
      if (!entry.isDirectory()) yield [name, folder.onlyNames ? "" : stateOf(path)];
      else folders.push({ name, path, onlyNames: folder.onlyNames || !!placed?.isMirror(path) });
    }
  }
}

function entriesIn(folder: string): Dirent[] {
  try {
    return readdirSync(folder, { withFileTypes: true }).sort((a, b) => (a.name < b.name ? -1 : 1));
  } catch {
    return []; // The command has removed or locked the folder, which must not fail its task.
  }
}

function stateOf(path: string): string {
  try {
    const { ino, size, mtimeMs } = lstatSync(path);
    return `${ino} ${size} ${mtimeMs}`;
  } catch {
    return ""; // As above.
  }
}
