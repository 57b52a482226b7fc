// A file or folder that belongs to one input of a map, and that is sent to its task.

import { basename, isAbsolute, relative } from "node:path";
import { withSlashes } from "../../lib/platform/paths.ts";
import { sentFileKey } from "../../values/command-input.ts";
import { isFileName } from "../../protocol/data/values.ts";

/** The field in which a TypeScript task gets an input that --grid has been crossed with. */
export const crossedField = "input";

export class InputFile {
  readonly path: string;
  /** Its path in the task's working folder. */
  readonly name: string;
  readonly isFolder: boolean;

  constructor(path: string, name: string, isFolder: boolean) {
    this.path = path;
    this.name = name;
    this.isFolder = isFolder;
  }
}

/** Returns the absolute `path` relative to the first of `bases` that contains it. */
export function nameAmong(bases: readonly string[], path: string): string {
  const names = bases.map((base) => withSlashes(relative(base, path)));
  // There is no relative path to another drive.
  return names.find((name) => isFileName(name) && !isAbsolute(name)) ?? basename(path);
}

/** A program would mistake a path that begins with a dash for an option. */
export function asArgument(path: string): string {
  return path.startsWith("-") ? `./${path}` : path;
}

export function filesIn(input: unknown): InputFile[] {
  const files: InputFile[] = [];
  replaceFiles(input, (file) => files.push(file));
  return files;
}

/** Returns an input with something else in place of each file. In a list, undefined omits the file. */
export function replaceFiles(input: unknown, replace: (file: InputFile) => unknown): unknown {
  if (input instanceof InputFile) return replace(input);
  if (typeof input !== "object" || input === null) return input;
  for (const key of [sentFileKey, crossedField]) {
    const value: unknown = Reflect.get(input, key);
    if (value instanceof InputFile) return { ...input, [key]: replace(value) };
    if (Array.isArray(value) && value[0] instanceof InputFile)
      return { ...input, [key]: value.map(replace).filter((one) => one !== undefined) };
  }
  return input;
}
