// Checks the folder to which a command saves files, and says what it has saved.

import { stat } from "node:fs/promises";
import { makeDir } from "../../lib/files/make-dir.ts";
import type { SavedFile } from "../../sdk/data/save-files.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { plural, sizeText } from "../../protocol/text.ts";
import { oneLine } from "./transfer.ts";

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
  cli.say(`${cli.err.symbols.ok} Saved ${oneLine(what)} (${sizeText(size)}).`);
}
