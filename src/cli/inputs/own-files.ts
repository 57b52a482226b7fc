// Finds the files that `--in` names with placeholders, such as `--in {r1}` or `--in {}.bai`, for one input.
//
// Such a file arrives at the path that the same text gives in the command. A task cannot have a file outside its
// working directory, so a cell with an absolute path or with ".." is rewritten, for the command too.

import { accessSync, constants, existsSync, realpathSync, statSync } from "node:fs";
import { isAbsolute, join, posix, relative, resolve } from "node:path";
import { checkFileName } from "../../files/file-name.ts";
import { withSlashes } from "../../lib/platform/paths.ts";
import { quoted } from "../../lib/tar/format.ts";
import { usageError } from "../text/errors.ts";
import { asArgument, InputFile } from "./input-file.ts";

/** What a placeholder stands for. */
export interface PlaceholderValue {
  /** The entire input or cell. */
  readonly text: string;
  /** Set if `text` is the name of a file that is sent. */
  readonly file?: InputFile | undefined;
  /** Selects a part of it, such as the extension. */
  readonly part: (path: string) => string;
}

export interface OwnPath {
  readonly template: string;
  /** It need not name a file. */
  readonly isOptional?: boolean;
}

export interface OwnFiles {
  /** Includes the input itself, if that is a file. */
  readonly files: readonly InputFile[];
  /** The new text of each cell that was rewritten. */
  readonly moved: ReadonlyMap<string, string>;
}

export interface FilledInput {
  readonly number: number;
  readonly file: InputFile | undefined;
  readonly valueOf: (mark: string) => PlaceholderValue;
}

/** The directory that stands for the root of the file system. */
const rootName = "_";

export function ownFilesOf(paths: readonly OwnPath[], input: FilledInput, cwd: string): OwnFiles {
  const moved = new Map<string, string>();
  const found: { template: string; path: string; isFolder: boolean }[] = [];
  const fill = (template: string, isLocal: boolean) =>
    template.replace(/\{([^{}]*)\}/g, (_, mark: string, at: number) => {
      const { text, file, part } = input.valueOf(mark);
      if (!isLocal) return part(moved.get(text) ?? text);
      return part(at === 0 ? (file?.path ?? text) : text);
    });
  for (const { template, isOptional } of paths) {
    const [, mark] = /^\{([^{}]*)\}/.exec(template) ?? [];
    const first = mark === undefined ? undefined : input.valueOf(mark);
    const [, last] = /\/\{([^{}]*)\}\/*$/.exec(template) ?? [];
    // A sample may lack its second file. Then reads/{r2} must not send all of reads/.
    if (first?.text === "" || (last !== undefined && input.valueOf(last).text === "")) continue;
    const local = fill(template, true);
    const path = absolute(local, cwd);
    if (isOptional && !existsSync(path)) continue;
    const isFolder = checkSendable(path, local, `--in ${template}, input ${input.number}`);
    if (first && isOutside(first.part(first.text))) moved.set(first.text, inside(first.text, cwd));
    found.push({ template, path, isFolder });
  }
  const files = found.map(
    ({ template, path, isFolder }) =>
      new InputFile(path, nameOf(fill(template, false), template), isFolder),
  );
  return { files: distinct([...(input.file ? [input.file] : []), ...files], input.number), moved };
}

/** Unlike `resolve`, the system follows a link before it applies "..". */
function absolute(path: string, cwd: string): string {
  const [, up, rest = ""] = /^((?:.*\/)?\.\.)(\/.*)?$/s.exec(withSlashes(path)) ?? [];
  const folder = up === undefined || isAbsolute(up) ? up : `${cwd}/${up}`;
  if (folder === undefined || !existsSync(folder)) return resolve(cwd, path);
  return resolve(join(realpathSync.native(folder), rest));
}

/** Returns whether it is a folder. */
function checkSendable(path: string, typed: string, where: string): boolean {
  const stats = existsSync(path) ? statSync(path) : undefined;
  if (!stats?.isFile() && !stats?.isDirectory()) {
    throw usageError(
      `${where}: there is no file or directory ${quoted(typed)}.`,
      "Check the path. A relative one starts at the current directory.",
    );
  }
  accessSync(path, constants.R_OK);
  return stats.isDirectory();
}

function isOutside(path: string): boolean {
  return isAbsolute(path) || withSlashes(path).split("/").includes("..");
}

/**
 * Keeps the full path of a file outside the working directory, so that files with the same name stay apart and siblings
 * stay together.
 */
function inside(text: string, cwd: string): string {
  const path = absolute(text, cwd);
  const near = relative(cwd, path) || ".";
  const name = isOutside(near) ? join(rootName, path.replace(/^(\w):/, "$1")) : near;
  return asArgument(withSlashes(name)) + (withSlashes(text).endsWith("/") ? "/" : "");
}

function nameOf(path: string, template: string): string {
  if (isOutside(path)) {
    throw usageError(
      `--in ${template} gives ${quoted(path)}, which is not inside the task's directory.`,
      "Use a relative path without .., for example through a symbolic link, or put the entire path in a column.",
    );
  }
  const name = posix.normalize(withSlashes(path)).replace(/\/$/, "");
  if (name !== ".") return checkFileName(name);
  throw usageError(
    `--in ${template} gives the task's directory itself.`,
    "To send the current directory, use --dir .",
  );
}

/**
 * Omits files that lie inside a folder that is also sent. A worker would rename them, and the command would not find
 * them.
 */
function distinct(files: readonly InputFile[], input: number): InputFile[] {
  const kept: InputFile[] = [];
  for (const file of files.toSorted((a, b) => a.name.length - b.name.length)) {
    const outer = kept.find(({ name }) => `${file.name}/`.startsWith(`${name}/`));
    if (!outer) kept.push(file);
    else if (join(outer.path, file.name.slice(outer.name.length)) !== file.path) {
      throw usageError(
        `For input ${input}, ${quoted(outer.path)} and ${quoted(file.path)} would both be at ${quoted(outer.name)} in the task's directory.`,
        "Rename or omit one of them.",
      );
    }
  }
  return kept;
}
