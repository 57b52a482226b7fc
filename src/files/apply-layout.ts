// Completes a folder to which a command's outputs were saved: adds their empty folders and links, and restores
// the order of their modification times. The layout comes from a worker and is not trusted.
//
// - No path may traverse a link, and a link must stay inside the folder.
// - An entry that cannot be created is skipped with a note, so that the rest is still saved.

import { chmodSync, mkdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { keptMode, quoted, staysInside } from "../lib/tar/format.ts";
import type { LaidOut } from "../values/layout.ts";
import type { FileRef } from "../protocol/data/values.ts";
import { SkeinError } from "../protocol/errors.ts";
import type { DownloadTimes } from "./download-times.ts";
import { checkFileName } from "./file-name.ts";
import { checkReplaceable, tempPathIn, pathBelow, whatIsAt } from "./save.ts";

/** Names are relative to `root`. They differ from those in a result if several results share the folder. */
export interface SavedFolder {
  readonly root: string;
  /** Receives the ages of the files. The caller applies them. */
  readonly times: DownloadTimes;
  nameOfFile(file: FileRef): string | undefined;
  /** Claims and returns an unused name for a link. */
  nameForLink(wanted: string): string;
  /** Receives a message about an entry that was skipped or renamed. */
  note(text: string): void;
}

export async function applyLayout(
  { outputs, layout = [] }: LaidOut,
  folder: SavedFolder,
): Promise<void> {
  const { root } = folder;
  const orNote = async (name: string, step: () => void | Promise<void>) => {
    try {
      await step();
    } catch (error) {
      if (!(error instanceof SkeinError)) throw error;
      folder.note(`${quoted(name)} was skipped. ${error.message}`);
    }
  };
  const names = new Map<string, string | undefined>();
  for (const [name, file] of Object.entries(outputs)) names.set(name, folder.nameOfFile(file));
  for (const entry of layout) {
    const { name } = entry;
    if (entry.kind === "note") folder.note(`${quoted(name)} ${entry.text}.`);
    else if (entry.kind === "folder") await orNote(name, () => makeFolder(root, name, entry.mode));
    else if (entry.kind === "link")
      await orNote(name, () => void names.set(name, folder.nameForLink(checkFileName(name))));
  }
  for (const entry of layout) {
    const name = names.get(entry.name);
    if (name === undefined) continue;
    if (entry.kind === "link")
      await orNote(name, () => makeLink(root, name, targetAmong(names, entry, name)));
    else if (entry.kind === "file" && entry.age !== undefined)
      folder.times.setAge(join(root, name), entry.age);
  }
}

async function makeFolder(root: string, name: string, wanted: number): Promise<void> {
  const path = await pathBelow(root, name);
  const mode = keptMode(wanted, true);
  const old = whatIsAt(path);
  checkReplaceable(path, old, true);
  mkdirSync(dirname(path), { recursive: true });
  if (!old) mkdirSync(path, mode);
  // The permissions of an existing folder are only ever tightened.
  else if (mode !== 0o755) chmodSync(path, old.mode & (mode | 0o7700));
}

/** If a link's target was renamed, the link points to the new name. */
function targetAmong(
  names: ReadonlyMap<string, string | undefined>,
  link: { readonly name: string; readonly target: string },
  saved: string,
): string {
  const wanted = posix.join(posix.dirname(link.name), link.target);
  const actual = names.get(wanted);
  if (actual === undefined || posix.join(posix.dirname(saved), link.target) === actual)
    return link.target;
  return link.target.startsWith("/") ? link.target : posix.relative(posix.dirname(saved), actual);
}

async function makeLink(root: string, name: string, target: string): Promise<void> {
  if (!staysInside(name, target))
    throw new SkeinError("invalid", `It is a link to ${quoted(target)}, outside the directory.`);
  const path = await pathBelow(root, name);
  checkReplaceable(path, whatIsAt(path), false);
  mkdirSync(dirname(path), { recursive: true });
  const temp = tempPathIn(dirname(path));
  try {
    symlinkSync(target, temp);
    renameSync(temp, path);
  } catch (cause) {
    rmSync(temp, { force: true });
    // Some file systems, such as those of memory cards, have no links.
    const { code } = cause as NodeJS.ErrnoException;
    throw new SkeinError("invalid", `The link cannot be created here (${code}).`, { cause });
  }
}

export function renamedText(wanted: string, name: string): string {
  return `${quoted(wanted)} was saved as ${quoted(name)}, because another file has the same name.`;
}
