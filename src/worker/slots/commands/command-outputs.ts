// Lists what a command left in a directory, describes it as outputs, and moves those to where the worker takes files.

import { isUtf8 } from "node:buffer";
import { chmodSync, constants, copyFileSync, existsSync, lstatSync, readdirSync } from "node:fs";
import { readlinkSync, realpathSync, renameSync, rmSync, type Stats } from "node:fs";
import { join } from "node:path";
import { ageOn, timeline } from "../../../lib/tar/ages.ts";
import { keptMode, quoted } from "../../../lib/tar/format.ts";
import { innerTarget } from "../../../lib/tar/pack.ts";
import type { LayoutEntry } from "../../../values/layout.ts";
import { usualFileMode } from "../../../protocol/data/values.ts";
import { limits } from "../../../protocol/limits.ts";
import { slotFolder } from "../child/own-folder.ts";

export interface Output {
  readonly name: string;
  readonly file: string;
  readonly size: number;
}

export interface Outputs {
  readonly files: readonly Output[];
  readonly layout: readonly LayoutEntry[];
}

export interface FoundEntry {
  /** The path below the root. */
  readonly name: string;
  readonly stats: Stats;
  /** The names in a directory. */
  readonly children: readonly string[];
  readonly wasRenamed: boolean;
}

/**
 * Lists each directory before its entries. It follows no link, because a link could name anything on the machine.
 * `skipped` are names that are left out at any depth, with all that is below them.
 */
export function listEntries(root: string, skipped?: ReadonlySet<string>): FoundEntry[] {
  const entries: FoundEntry[] = [];
  const renamed = new Set<string>();
  const below = (prefix: string) => namesIn(root, prefix, renamed, skipped);
  // The loop also visits the names that it appends.
  const names = below("");
  for (const name of names) {
    const file = join(root, name);
    const stats = lstatSync(file);
    makeReadable(file, stats);
    const children = stats.isDirectory() ? below(`${name}/`) : [];
    for (const child of children) names.push(child);
    entries.push({ name, stats, children, wasRenamed: renamed.has(name) });
  }
  return entries;
}

/** @throws RangeError if there are too many files */
export function outputsOf(root: string, entries: readonly FoundEntry[]): Outputs {
  const files: (Output & { readonly found: Stats })[] = [];
  const layout: LayoutEntry[] = [];
  const note = (name: string, text: string) => void layout.push({ kind: "note", name, text });
  for (const { name, stats: found, children, wasRenamed } of entries) {
    const file = join(root, name);
    if (wasRenamed) note(name, "was renamed, because its name was not UTF-8");
    if (found.isFile()) {
      files.push({ name, file, size: found.size, found });
      if (found.mode & 0o6000) note(name, "lost its setuid or setgid bit");
    } else if (found.isDirectory()) {
      const mode = keptMode(found.mode, true);
      if (children.length === 0 || mode !== 0o755) layout.push({ kind: "folder", name, mode });
    } else if (found.isSymbolicLink()) {
      const target = innerTarget(realpathSync.native(root), name);
      if (target !== undefined) layout.push({ kind: "link", name, target });
      else note(name, outsideLinkText(file));
    } else note(name, "was skipped, because it is a pipe, a socket or a device");
  }
  if (files.length > limits.resultFilesMax) {
    throw new RangeError(
      `it left ${files.length} output files, but the limit is ${limits.resultFilesMax}: pack them into an archive in $SKEIN_OUT, or omit scratch files with --exclude`,
    );
  }
  files.sort((a, b) => (a.name < b.name ? -1 : 1));
  const times = timeline(files.map(({ found }) => found.mtimeMs));
  for (const { name, found } of files) {
    const mode = keptMode(found.mode);
    const age = files.length > 1 && { age: ageOn(times, found.mtimeMs) };
    if (age || mode !== usualFileMode)
      layout.push({ kind: "file", name, ...(mode !== usualFileMode && { mode }), ...age });
  }
  return { files: files.map(({ name, file, size }) => ({ name, file, size })), layout };
}

/** A worker that is not root could not read an entry with a mode such as 000, although it owns it. */
export function makeReadable(path: string, found: Stats): void {
  const needed = found.isDirectory() ? 0o500 : 0o400;
  // A file with another hard link does not belong to the command alone.
  const isOwn = found.isDirectory() || (found.isFile() && found.nlink === 1);
  if (isOwn && found.uid === process.getuid?.() && (found.mode & needed) !== needed)
    chmodSync(path, found.mode | needed);
}

export function outsideLinkText(link: string): string {
  return `was skipped, because it is a link to ${quoted(readlinkSync(link))}, which is outside the saved directory. Copy it in the command (cp -L)`;
}

/** JSON cannot hold a name that is not UTF-8, so such an entry is renamed: the byte 0xe9 becomes "%E9". */
function namesIn(
  root: string,
  prefix: string,
  renamed: Set<string>,
  skipped?: ReadonlySet<string>,
) {
  const folder = join(root, prefix, "/");
  const names = readdirSync(folder, "buffer").map((bytes) => {
    if (isUtf8(bytes)) return prefix + bytes.toString();
    const escape = (byte: string) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`;
    let name = bytes.toString("latin1").replace(/[\x80-\xff]/g, escape);
    while (existsSync(folder + name)) name = `_${name}`;
    renameSync(Buffer.concat([Buffer.from(folder), bytes]), folder + name);
    renamed.add(prefix + name);
    return prefix + name;
  });
  return names.filter((name) => !skipped?.has(name.slice(prefix.length))).sort();
}

/** Moves the outputs directly into the slot's folder. After an error, they are all in their old locations. */
export function handOver(outputs: readonly Output[], seq: number): Output[] {
  const pathOf = (i: number) => join(slotFolder, `output-${seq}-${i}`);
  try {
    outputs.forEach(({ file }, i) => move(file, pathOf(i)));
  } catch (error) {
    outputs.forEach(({ file }, i) => {
      if (existsSync(file)) rmSync(pathOf(i), { force: true });
      else if (existsSync(pathOf(i))) renameSync(pathOf(i), file);
    });
    throw error;
  }
  return outputs.map((output, i) => ({ ...output, file: pathOf(i) }));
}

/** The store must own its files, so a file with another hard link or another owner is copied. */
function move(from: string, to: string): void {
  const { nlink, uid } = lstatSync(from);
  try {
    if (nlink === 1 && uid === (process.getuid?.() ?? uid)) return renameSync(from, to);
  } catch {
    // The file's folder is read-only, or on another disk.
  }
  copyFileSync(from, to, constants.COPYFILE_FICLONE);
}
