// Makes an input that all tasks of a worker share appear in a working folder as real files and folders. A symbolic
// link would be cheaper, but `find`, `tar` and `cp -r` do not follow it, and then succeed with a wrong result.
//
// Mirrors pass from one attempt of a slot to the next. Creating and removing a mirror costs many
// times more than checking that the previous command has left it unchanged.

import { createHash } from "node:crypto";
import { constants, lstatSync, readdirSync, renameSync, type Stats } from "node:fs";
import { copyFile, link, lutimes, mkdir, readlink, symlink, unlink } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { mapLimited } from "../../../lib/map-limited.ts";
import type { FileRef } from "../../../protocol/data/values.ts";
import { removeTree } from "../common/remove-tree.ts";
import { slotFolder } from "../child/own-folder.ts";

const mib = 1_024 * 1_024;
/** Each new hard link changes a file's ctime, for which the tar of a concurrent task may fail. A copy does not. */
const folderCopyBytesMax = 64 * mib;
/** A sandbox mounts inputs read-only, which rules out hard links. */
const sandboxCopyBytesMax = 256 * mib;
const entriesMax = 100_000;

interface Mirror {
  readonly key: string;
  readonly path: string;
  readonly ino: number;
  readonly state: TreeState | undefined;
}

type Listing = readonly { readonly name: string; readonly stats: Stats }[];

interface TreeState {
  readonly entries: Listing;
  /** It changes with any entry. */
  readonly digest: string;
}

/** The mirrors of the last attempt that had files, by key. They are removed with the slot's folder at the latest. */
const kept = new Map<string, Mirror[]>();
let keptCount = 0;
/** The keys of inputs that cannot be mirrored. Finding that out again would take a long listing for each attempt. */
const tooLarge = new Set<string>();

/** The mirrors of one attempt. */
export class AttemptMirrors {
  readonly #placed: Mirror[] = [];
  /** The path of the first repeat, by key. It is undefined if the input is too large. */
  readonly #repeated = new Map<string, Promise<string | undefined>>();

  /** Like `mirrorInput`. */
  async place(from: string, to: string, file: FileRef): Promise<boolean> {
    const key = keyOf(file);
    if (tooLarge.has(key)) return false;
    let state = await reuse(key, to);
    if (state === undefined && !(await mirrorInput(from, to, file))) {
      tooLarge.add(key);
      return false;
    }
    state ??= await stateOf(to);
    this.#placed.push({ key, path: to, ino: lstatSync(to).ino, state });
    return true;
  }

  /** Like `place`, but all repeats are hard links to the first one, which is possible even in a sandbox. */
  async repeat(from: string, to: string, file: FileRef): Promise<boolean> {
    const key = keyOf(file);
    const earlier = this.#repeated.get(key);
    if (earlier) {
      const first = await earlier;
      return first !== undefined && mirrorInput(first, to, file, { prefersLinks: true });
    }
    const placing = this.place(from, to, file).then((isPlaced) => (isPlaced ? to : undefined));
    this.#repeated.set(key, placing);
    return (await placing) !== undefined;
  }

  /** The entries of the mirror at this path when it was placed, beginning with its root. */
  listingOf(path: string): Listing | undefined {
    return this.#placed.find((mirror) => mirror.path === path)?.state?.entries;
  }

  /** Call this when the command's processes are dead, and before its folder is removed. */
  keep(): void {
    for (const mirrors of kept.values()) mirrors.forEach(discard);
    kept.clear();
    for (const mirror of this.#placed.splice(0)) {
      const path = join(slotFolder, `mirror-${++keptCount}`);
      try {
        if (lstatSync(mirror.path).ino !== mirror.ino) continue;
        renameSync(mirror.path, path);
        const alike = kept.get(mirror.key) ?? [];
        alike.push({ ...mirror, path });
        kept.set(mirror.key, alike);
      } catch {
        // The command has removed or locked it, so the next attempt gets a new one.
      }
    }
  }
}

function keyOf({ hash, encoding, mode }: FileRef): string {
  return `${hash} ${encoding} ${mode}`;
}

/** Moves an unchanged mirror to `to`, and returns its state. */
async function reuse(key: string, to: string): Promise<TreeState | undefined> {
  const mirror = kept.get(key)?.pop();
  if (!mirror) return undefined;
  const state = await stateOf(mirror.path);
  if (state === undefined || state.digest !== mirror.state?.digest) {
    discard(mirror);
    return undefined;
  }
  renameSync(mirror.path, to);
  return state;
}

/** Returns undefined if the mirror cannot be listed. */
async function stateOf(root: string): Promise<TreeState | undefined> {
  const entries = await listTree(root).catch(() => undefined);
  if (!entries) return undefined;
  const digest = createHash("sha256");
  for (const { name, stats } of entries) {
    // Moving the root changes its ctime, and other slots change that of a file by linking to it.
    const ctime = name !== "" && stats.nlink === 1 && stats.ctimeMs;
    digest.update(`${name}\0${stats.ino} ${stats.mode} ${stats.size} ${stats.mtimeMs} ${ctime}\0`);
  }
  return { entries, digest: digest.digest("hex") };
}

function discard({ path }: Mirror): void {
  // Anything left over is removed with the slot's folder.
  removeTree(path).catch(() => {});
}

/** Returns false, and creates nothing, if the input is too large to be mirrored for each attempt. */
async function mirrorInput(
  from: string,
  to: string,
  { size, encoding }: FileRef,
  { prefersLinks = false } = {},
): Promise<boolean> {
  const entries = await listTree(from);
  if (!entries) return false;
  const prefersCopies = !prefersLinks && encoding === "tar" && size <= folderCopyBytesMax;
  const first = entries.find(({ stats }) => stats.isFile());
  const links = !prefersCopies && (!first || (await canLink(join(from, first.name), to)));
  if (!links && size > sandboxCopyBytesMax) return false;
  const folders = entries.filter(({ stats }) => stats.isDirectory());
  for (const { name, stats } of folders) await mkdir(join(to, name), stats.mode);
  await mapLimited(entries, async ({ name, stats }) => {
    const [source, target] = [join(from, name), join(to, name)];
    if (stats.isSymbolicLink()) return symlink(await readlink(source), target);
    if (!stats.isFile()) return;
    if (links) return link(source, target);
    await copyFile(source, target, constants.COPYFILE_FICLONE | constants.COPYFILE_EXCL);
    await setTime(target, stats.mtimeMs);
  });
  await mapLimited(folders, ({ name, stats }) => setTime(join(to, name), stats.mtimeMs));
  return true;
}

/** Lists a path and everything below it, with each folder before its entries. Undefined if there are too many. */
async function listTree(root: string) {
  const names = [""];
  const entries = [];
  for (const name of names) {
    const stats = lstatSync(join(root, name));
    if (entries.push({ name, stats }) % 1_000 === 0) await nextTurn();
    if (!stats.isDirectory()) continue;
    for (const child of readdirSync(join(root, name))) names.push(join(name, child));
    if (names.length > entriesMax) return undefined;
  }
  return entries;
}

async function canLink(file: string, free: string): Promise<boolean> {
  try {
    await link(file, free);
  } catch {
    return false; // The file is on another mount, or has too many links.
  }
  await unlink(free);
  return true;
}

function setTime(path: string, ms: number): Promise<void> {
  return lutimes(path, ms / 1_000, ms / 1_000);
}
