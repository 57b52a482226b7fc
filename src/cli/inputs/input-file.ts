// A file or folder that --input names, and that is sent to its task.

import { basename, relative } from "node:path";
import { isFileName } from "../../protocol/data/values.ts";

export class InputFile {
  readonly path: string;
  /** Its path in the task's working folder. */
  readonly name: string;
  readonly isFolder: boolean;

  /** The name is relative to the first of `bases` that contains the absolute `path`. */
  constructor(path: string, bases: readonly string[], isFolder: boolean) {
    this.path = path;
    this.name = bases.map((base) => relative(base, path)).find(isFileName) ?? basename(path);
    this.isFolder = isFolder;
  }
}

/** A program would take a path that begins with a dash for an option. */
export function asArgument(path: string): string {
  return path.startsWith("-") ? `./${path}` : path;
}
