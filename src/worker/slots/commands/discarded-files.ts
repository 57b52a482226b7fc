// Finds the files that a cached command wrote outside $SKEIN_OUT. With the cache, a command works on copies of its
// inputs, so what it writes next to them is lost, although the same command line keeps it without the cache.

import { lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";

const namesMax = 3;

/** Call this before the command starts. The returned function names some of the files that have changed since. */
export function watchForWrites(folder: string): () => string[] {
  const before = new Map(filesIn(folder));
  return () => {
    const written: string[] = [];
    for (const [name, state] of filesIn(folder)) {
      if (before.get(name) !== state && written.push(name) === namesMax) break;
    }
    return written;
  };
}

/** Yields each file's name with a text that changes when the file is written or replaced. */
function* filesIn(root: string): Generator<[name: string, state: string]> {
  const folders = [""];
  for (const folder of folders) {
    for (const entry of namesIn(join(root, folder))) {
      // Python writes this whenever it imports a module that was sent along.
      if (entry === "__pycache__") continue;
      const name = join(folder, entry);
      const found = statOf(join(root, name));
      if (found?.isDirectory()) folders.push(name);
      else if (found) yield [name, `${found.ino} ${found.size} ${found.mtimeMs}`];
    }
  }
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder).sort();
  } catch {
    return []; // The command has removed or locked the folder, which must not fail its task.
  }
}

function statOf(path: string) {
  try {
    return lstatSync(path);
  } catch {
    return undefined; // As above.
  }
}
