// Unpacks a tar archive below one folder. The archive is not trusted.
//
// - Nothing is overwritten, and every folder on an entry's path was created here. So no write follows a link,
//   even on a file system that treats two spellings as the same name.
// - A symbolic link must stay inside the folder. Hard links and devices are refused.

import { close, open, writeFile } from "node:fs";
import { mkdir, symlink } from "node:fs/promises";
import { dirname, join, posix } from "node:path";
import { promisify } from "node:util";
import { isLocalName, windowsNameRule } from "../platform/paths.ts";
import { isWindows } from "../platform.ts";
import { backFromNow, type MtimeOfAge, setAges } from "./ages.ts";
import {
  entryType,
  keptMode,
  partsOf,
  quoted,
  staysInside,
  type TarEntry,
  TarError,
} from "./format.ts";
import { type ReadEntry, readEntries, repackHint } from "./reader.ts";

export interface UnpackOptions {
  /** Creates the files without permission to write. */
  readonly readOnly?: boolean;
  readonly dating?: MtimeOfAge | undefined;
}

/** The longest name that common file systems take. */
const nameBytesMax = 255;
/** Small files are written several at a time, because most of their cost is waiting for the thread pool. */
const smallBytesMax = 256 * 1_024;
const writesMax = 32;

// Plain descriptors cost much less per file than the handles of node:fs/promises.
const openFile = promisify(open);
const closeFile = promisify(close);
const write = promisify(writeFile);

/**
 * Creates `folder` if needed, and reads `chunks` to their end. After a failure, the caller removes the folder.
 * @throws TarError if the archive is broken or unsafe.
 */
export async function unpackFolder(
  chunks: AsyncIterable<Uint8Array>,
  folder: string,
  { readOnly = false, dating }: UnpackOptions = {},
): Promise<void> {
  await mkdir(folder, { recursive: true });
  const tree = new TreeWriter(folder, readOnly ? 0o555 : 0o755);
  try {
    for await (const entry of readEntries(chunks)) {
      await tree.add(normalizeEntry(entry)).catch(explain(entry));
    }
    await tree.flush();
    // Writing into a folder changes its time, so the times come last.
    await tree.setTimes(dating ?? backFromNow());
  } finally {
    await tree.settled();
  }
}

/** Returns the entry with its path in normal form. */
function normalizeEntry(entry: ReadEntry): ReadEntry {
  const { type, path, target } = entry;
  const parts = partsOf(path);
  if (path.startsWith("/") || parts.includes(".."))
    throw refusal(entry, "is outside the directory");
  if (`${path}${target}`.includes("\0") || (parts.length === 0 && type !== entryType.folder)) {
    throw refusal(entry, "has an invalid name");
  }
  if (!isLocalName(path)) throw refusal(entry, `has an invalid name. ${windowsNameRule}`);
  if (parts.some((part) => Buffer.byteLength(part) > nameBytesMax)) {
    throw refusal(entry, `has a name of more than ${nameBytesMax} bytes`);
  }
  if (type === entryType.link && !staysInside(path, target)) {
    throw refusal(entry, `is a link to ${quoted(target)}, which may be outside the directory`);
  }
  if (type === entryType.hardLink) throw refusal(entry, "is a hard link");
  if (type !== entryType.file && type !== entryType.folder && type !== entryType.link) {
    throw refusal(entry, "is not a file, a directory or a link");
  }
  return { ...entry, path: parts.join("/") || "." };
}

class TreeWriter {
  readonly #root: string;
  readonly #mode: number;
  readonly #folders = new Set(["."]);
  readonly #ages = new Map<string, number>();
  #writes: Promise<void>[] = [];

  constructor(root: string, mode: number) {
    this.#root = root;
    this.#mode = mode;
  }

  async add(entry: ReadEntry): Promise<void> {
    const path = join(this.#root, entry.path);
    if (entry.path !== ".") this.#ages.set(path, entry.age);
    await this.#makeFolder(dirname(entry.path));
    if (entry.type === entryType.folder)
      return this.#makeFolder(entry.path, keptMode(entry.mode, true));
    if (entry.type === entryType.link) return symlink(entry.target, path);
    const mode = this.#mode & keptMode(entry.mode);
    if (entry.size > smallBytesMax) return writeLarge(path, mode, entry.body);
    const bytes = Buffer.concat(await Array.fromAsync(entry.body));
    const writing = write(path, bytes, { flag: "wx", mode }).catch(explain(entry));
    // `flush` reports the failure.
    writing.catch(() => {});
    if (this.#writes.push(writing) >= writesMax) await this.flush();
  }

  async flush(): Promise<void> {
    await Promise.all(this.#writes);
    this.#writes = [];
  }

  async settled(): Promise<void> {
    await Promise.allSettled(this.#writes);
  }

  /** Nothing is dated in the future, whatever the archive says. */
  setTimes(dating: MtimeOfAge): Promise<void> {
    let least = 0;
    for (const age of this.#ages.values()) least = Math.min(least, age);
    return setAges(this.#ages, (age) => dating(age - least));
  }

  async #makeFolder(path: string, mode?: number): Promise<void> {
    if (this.#folders.has(path)) return;
    let above = ".";
    for (const part of path.split("/")) {
      above = posix.join(above, part);
      if (!this.#folders.has(above)) await mkdir(join(this.#root, above), mode);
      this.#folders.add(above);
    }
  }
}

async function writeLarge(
  path: string,
  mode: number,
  body: AsyncIterable<Uint8Array>,
): Promise<void> {
  const fd = await openFile(path, "wx", mode);
  try {
    for await (const chunk of body) await write(fd, chunk);
  } finally {
    await closeFile(fd);
  }
}

/** Other errors, such as a full disk, are not the archive's fault and pass unchanged. */
function explain(entry: TarEntry): (error: NodeJS.ErrnoException) => never {
  return (error) => {
    if (error.code === "EEXIST") throw refusal(entry, "conflicts with another entry");
    if (isWindows && error.code === "EPERM" && error.syscall === "symlink")
      throw refusal(entry, "is a symbolic link, which Windows allows only in Developer Mode");
    if (error.code === "ENAMETOOLONG") throw refusal(entry, "has a path that is too long");
    throw error;
  };
}

function refusal({ path }: TarEntry, why: string): TarError {
  return new TarError(`The archive entry ${quoted(path)} ${why}.`, repackHint);
}
