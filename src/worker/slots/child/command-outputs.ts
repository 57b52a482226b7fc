// Finds the files that a command left in $SKEIN_OUT, and moves them to where the worker takes files.

import { constants, copyFileSync, lstatSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join, relative } from "node:path";
import { resultFilesMax } from "../shared/file-questions.ts";
import { slotFolder } from "./own-folder.ts";

export interface Output {
  readonly name: string;
  readonly file: string;
}

/** Regular files only: a link could name anything on the machine. */
export function outputFiles(folder: string): Output[] {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .map((file) => ({ name: relative(folder, file), file }));
  if (files.length > resultFilesMax) {
    throw new RangeError(
      `it left ${files.length} files in $SKEIN_OUT, at most ${resultFilesMax} are taken: pack them`,
    );
  }
  return files.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

/** Moves the outputs directly into the slot's folder. */
export function handOver(outputs: readonly Output[], seq: number): Output[] {
  const pathOf = (i: number) => join(slotFolder, `output-${seq}-${i}`);
  try {
    outputs.forEach(({ file }, i) => move(file, pathOf(i)));
  } catch (error) {
    outputs.forEach((_, i) => rmSync(pathOf(i), { force: true }));
    throw error;
  }
  return outputs.map(({ name }, i) => ({ name, file: pathOf(i) }));
}

/** The store must own its files. So a file with a second name or another owner is copied. */
function move(from: string, to: string): void {
  const { nlink, uid } = lstatSync(from);
  try {
    if (nlink === 1 && uid === process.getuid?.()) return renameSync(from, to);
  } catch {
    // The file's folder is read-only, or on another disk.
  }
  copyFileSync(from, to, constants.COPYFILE_FICLONE);
}
