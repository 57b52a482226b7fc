// Saves the files of a value below one folder, each under its name.

import { stat } from "node:fs/promises";
import { extname, join } from "node:path";
import { pathBelow } from "../../files/save.ts";
import { makeDir } from "../../lib/files/make-dir.ts";
import type { FileRef } from "../../protocol/data/values.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { bytes, plural } from "../text/format.ts";
import { oneLine, type Transfer } from "./transfer.ts";

export interface SavedFile extends FileRef {
  readonly path: string;
}

export class FilesToSave {
  readonly #folder: string;
  /** By name in lower case, because some file systems ignore the case. */
  readonly #byName = new Map<string, FileRef>();

  constructor(folder: string) {
    this.#folder = folder;
  }

  get isEmpty(): boolean {
    return this.#byName.size === 0;
  }

  /** Returns the file's path. If another file has the name clip.mov already, this one becomes clip-2.mov. */
  add({ hash, size, encoding, name: wanted }: FileRef): string {
    const extension = extname(wanted);
    const stem = wanted.slice(0, wanted.length - extension.length);
    for (let n = 1; ; n++) {
      const name = n === 1 ? wanted : `${stem}-${n}${extension}`;
      const other = this.#byName.get(name.toLowerCase());
      if (other && (other.hash !== hash || other.name !== name)) continue;
      this.#byName.set(name.toLowerCase(), { hash, size, encoding, name });
      return join(this.#folder, name);
    }
  }

  async save(transfer: Transfer): Promise<SavedFile[]> {
    await makeFolder(this.#folder);
    const saved: SavedFile[] = [];
    // An unpacked folder may contain links, so each path is checked only after the files before it are there.
    for (const file of this.#byName.values()) {
      const path = await pathBelow(this.#folder, file.name);
      await transfer.file(file).save(path);
      saved.push({ ...file, path });
    }
    return saved;
  }
}

export async function makeFolder(path: string): Promise<void> {
  makeDir(path);
  if (!(await isFolder(path)))
    throw usageError(`${path} is not a folder.`, "Name a folder for the files.");
}

export async function isFolder(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.isDirectory() ?? false;
}

export function saySaved(files: readonly SavedFile[], folder: string, cli: Cli): void {
  const [only] = files;
  const what =
    only && files.length === 1 ? only.path : `${plural(files.length, "file")} in ${folder}`;
  const size = files.reduce((sum, file) => sum + file.size, 0);
  cli.say(`${cli.err.symbols.ok} Saved ${oneLine(what)} (${bytes(size)}).`);
}
