// Saves the files of a value into one folder, each under its name, and applies the layouts of command results.

import { createHash } from "node:crypto";
import { existsSync, mkdirSync, rmSync } from "node:fs";
import { dirname, extname, join, posix } from "node:path";
import type { Client } from "../../client/index.ts";
import { applyLayout, renamedText } from "../../files/apply-layout.ts";
import { DownloadTimes } from "../../files/download-times.ts";
import {
  checkReplaceable,
  tempPathIn,
  pathBelow,
  saveFile,
  sweepTempFiles,
  whatIsAt,
} from "../../files/save.ts";
import type { SmallDownloads } from "../../files/small-downloads.ts";
import { openSource, readSmallFile } from "../../files/source.ts";
import { checkFileName, numberedName } from "../../files/file-name.ts";
import { makeDir } from "../../lib/files/make-dir.ts";
import { staysInside } from "../../lib/tar/format.ts";
import { isLayoutEntry, type LaidOut, type LayoutEntry } from "../../values/layout.ts";
import type { FileRef } from "../../protocol/data/values.ts";
import { limits } from "../../protocol/limits.ts";
import { type DownloadOptions, downloadTogether } from "./download.ts";
import { filesOf } from "./files.ts";

export interface SavedFile extends FileRef {
  readonly path: string;
}

export type CommandOutputs = LaidOut<Omit<FileRef, "name">>;

export interface SaveOutputsOptions {
  /** Aborts the download. */
  readonly signal?: AbortSignal | undefined;
  /** Called with a message for each entry that was skipped or renamed. */
  readonly onNote?: ((text: string) => void) | undefined;
}

interface SaveOptions extends DownloadOptions {
  readonly onNote: (text: string) => void;
  /** Resumes an earlier download: its complete files are kept, and its temporary files are removed. */
  readonly resuming?: ResumeState;
  /** Set if the files are part of a larger download, whose caller applies the times. */
  readonly times?: DownloadTimes;
  /** The requests that the small files of such a download share. */
  readonly downloads?: SmallDownloads;
}

interface ResumeState {
  /** The folders whose temporary files have been removed. */
  readonly swept: Set<string>;
  readonly onKept: () => void;
}

export interface Claimed {
  readonly name: string;
  /** False if the same content has that name already. */
  readonly isNew: boolean;
}

/** The content that a plain folder claims. Any number of values can share such a folder. */
export const folderContent = "folder";

export async function saveOutputs(
  client: Client,
  result: CommandOutputs,
  folder: string,
  { signal, onNote = (text) => process.emitWarning(text, "SkeinWarning") }: SaveOutputsOptions,
): Promise<void> {
  const files = new FilesToSave(folder);
  files.addOutputs(result);
  await files.save(client, { signal, onNote });
}

export class FilesToSave {
  readonly #folder: string;
  readonly #isOneName: (a: string, b: string) => boolean;
  /** The names that are taken, keyed by their case-folded and Unicode-normalized form. */
  readonly #taken = new Map<string, string[]>();
  /** The last number given to a name, so that thousands of equal names take linear time. */
  readonly #numbers = new Map<string, number>();
  /** Each file under its final name, by the name that `add` gave it. */
  readonly #files = new Map<string, FileRef>();
  /** The final names of the files that another value saves, by the name that `add` gave them. */
  readonly #merged = new Map<string, string>();
  #results: (LaidOut & { readonly numberOfLink: (name: string) => number })[] = [];
  readonly #notes: string[] = [];

  constructor(folder: string, isOneName = (a: string, b: string) => isOneNameIn(folder, a, b)) {
    this.#folder = folder;
    this.#isOneName = isOneName;
  }

  get isEmpty(): boolean {
    return this.#files.size + this.#results.length === 0;
  }

  /** The paths of all files, links and empty folders. */
  get paths(): string[] {
    const laidOut = this.#results.flatMap(({ layout = [] }) => layout);
    const made = laidOut.filter(({ kind }) => kind === "link" || kind === "folder");
    return [...this.#files.values(), ...made].map(({ name }) => join(this.#folder, name));
  }

  /** What `share` will claim for each file. */
  get contents(): Map<string, string> {
    return new Map([...this.#files.values()].map((file) => [file.name, contentOf(file)]));
  }

  /** If the name clip.mov is taken, even by an equal file, this one becomes clip-2.mov. */
  add({ hash, size, encoding, mode, name: wanted }: FileRef, firstNumber = 1): SavedFile {
    const name = this.#take(wanted, firstNumber);
    const file = { hash, size, encoding, name, ...(mode !== undefined && { mode }) };
    this.#files.set(name, file);
    return { ...file, path: join(this.#folder, name) };
  }

  /**
   * Adds the outputs of a command, named by their keys. In results that early releases stored, the files themselves have
   * no names.
   */
  addOutputs({ outputs, layout }: CommandOutputs): void {
    const named = Object.entries(outputs).map(
      ([name, file]) => [name, this.add({ ...file, mode: file.mode, name })] as const,
    );
    if (layout?.length) this.addLayout({ outputs: Object.fromEntries(named), layout });
  }

  /** The files in `outputs` have the names that `add` gave them. */
  addLayout({ outputs, layout = [] }: LaidOut, numberOfLink = (_name: string) => 1): void {
    this.#results.push({ outputs, layout: layout.filter(isLayoutEntry), numberOfLink });
  }

  /** Lets `claim` choose all names, in a folder to which other values are saved too. Call it after adding. */
  share(claim: (name: string, content: string) => Claimed): void {
    const names = new Map<string, string>();
    for (const [key, file] of this.#files) {
      const { name, isNew } = claim(file.name, contentOf(file));
      names.set(file.name, name);
      if (isNew) this.#files.set(key, { ...file, name });
      else {
        this.#files.delete(key);
        this.#merged.set(key, name);
      }
    }
    const placed = (entry: LayoutEntry): LayoutEntry => {
      if (entry.kind === "folder") return { ...entry, name: claim(entry.name, folderContent).name };
      if (entry.kind !== "link" || !staysInside(entry.name, entry.target)) return entry;
      const wanted = posix.join(posix.dirname(entry.name), entry.target);
      const actual = names.get(wanted) ?? wanted;
      const { name } = claim(entry.name, `link ${actual}`);
      names.set(entry.name, name);
      if (name === entry.name && actual === wanted) return entry;
      return { ...entry, name, target: posix.relative(posix.dirname(name), actual) || "." };
    };
    this.#results = this.#results.map((one) => ({ ...one, layout: one.layout?.map(placed) }));
  }

  async save(client: Client, options: SaveOptions): Promise<SavedFile[]> {
    const root = this.#folder;
    if (!existsSync(root)) makeDir(root);
    const files: FileRef[] = [];
    const saved: SavedFile[] = [];
    const { times = new DownloadTimes() } = options;
    const record = (file: FileRef, { isMerged = false } = {}) => {
      const path = join(root, file.name);
      saved.push({ ...file, path });
      if (file.encoding !== "tar") times.add(path);
      // A folder that existed may also hold the user's own files.
      else if (!isMerged) times.addContent(path);
    };
    for (const file of this.#files.values()) {
      if (await isKept(root, file, options)) record(file);
      else files.push(file);
    }
    // A conflict that is found halfway would leave a mix of old and new files.
    for (const file of files) {
      const path = await pathBelow(root, file.name);
      checkReplaceable(path, whatIsAt(path), file.encoding === "tar");
    }
    for (const text of this.#notes) options.onNote(text);
    for (let at = 0; at < files.length; at += limits.smallPayloadsMax) {
      const some = files.slice(at, at + limits.smallPayloadsMax);
      const small = await downloadTogether(client, some, options);
      // As for the files of a folder, the fsync is skipped if a result has several small files.
      const isSynced = some.filter(({ hash }) => small.has(hash)).length === 1;
      // An unpacked folder may contain links, so each path is checked again once the files before it are there.
      for (const file of some) {
        const path = await pathBelow(root, file.name);
        const bytes = file.encoding === "tar" ? undefined : small.get(file.hash);
        const isMerged = file.encoding === "tar" && existsSync(path);
        if (bytes) options.onProgress?.(file, bytes.length);
        if (bytes) await saveFile({ bytes, isSynced }, path, false, file.mode);
        else await filesOf(client, options)(file).save(path);
        record(file, { isMerged });
      }
    }
    for (const result of this.#results) {
      await applyLayout(result, {
        root,
        times,
        nameOfFile: (file) => this.#files.get(file.name)?.name ?? this.#merged.get(file.name),
        nameForLink: (wanted) => this.#take(wanted, result.numberOfLink(wanted), options.onNote),
        note: options.onNote,
      });
    }
    if (!options.times) await times.apply();
    return saved;
  }

  isFree(wanted: string, number: number): boolean {
    return this.#freeKey(numbered(wanted, number)) !== undefined;
  }

  /** The name's key in `#taken`, unless the name is taken. */
  #freeKey(name: string): string | undefined {
    const key = name.normalize().toLowerCase();
    const alike = this.#taken.get(key) ?? [];
    return alike.some((other) => other === name || this.#isOneName(other, name)) ? undefined : key;
  }

  #take(
    wanted: string,
    firstNumber = 1,
    note = (text: string): void => void this.#notes.push(text),
  ): string {
    for (let n = Math.max(firstNumber, (this.#numbers.get(wanted) ?? 0) + 1); ; n++) {
      const name = numbered(wanted, n);
      const key = this.#freeKey(name);
      if (key === undefined) continue;
      this.#taken.set(key, [...(this.#taken.get(key) ?? []), name]);
      this.#numbers.set(wanted, n);
      if (n > 1) note(renamedText(wanted, name));
      return name;
    }
  }
}

function contentOf({ encoding, hash }: FileRef): string {
  return `${encoding} ${hash}`;
}

function numbered(name: string, number: number): string {
  const extension = extname(name);
  const stem = name.slice(0, name.length - extension.length);
  return number === 1 ? name : numberedName(stem, number, extension);
}

async function isKept(root: string, file: FileRef, { resuming, signal }: SaveOptions) {
  if (!resuming) return false;
  const path = await pathBelow(root, file.name);
  const old = whatIsAt(path);
  for (const folder of [dirname(path), ...(old?.isDirectory() ? [path] : [])]) {
    if (resuming.swept.has(folder)) continue;
    resuming.swept.add(folder);
    await sweepTempFiles(folder);
  }
  const isAlike =
    file.encoding === "tar" ? old?.isDirectory() : old?.isFile() && old.size === file.size;
  // A file that has become executable or private must not keep its old mode.
  const wrongBits =
    old && file.mode ? (old.mode & ~file.mode & 0o777) | (file.mode & ~old.mode & 0o100) : 0;
  if (!isAlike || wrongBits !== 0 || (await hashAt(path, signal)) !== file.hash) return false;
  resuming.onKept();
  return true;
}

async function hashAt(path: string, signal: AbortSignal | undefined): Promise<string | undefined> {
  const small = readSmallFile(path, "file");
  if (small) return small.ref.hash;
  const hash = createHash("sha256");
  try {
    for await (const chunk of (await openSource({ path })).read()) {
      signal?.throwIfAborted();
      hash.update(chunk);
    }
    return hash.digest("hex");
  } catch {
    // What cannot be read is fetched again.
    signal?.throwIfAborted();
    return undefined;
  }
}

/** Some file systems ignore case or Unicode normalization in names. The only way to find out is to test the folder. */
export function isOneNameIn(folder: string, a: string, b: string): boolean {
  const trial = tempPathIn(folder);
  try {
    mkdirSync(join(trial, checkFileName(a)), { recursive: true });
    return existsSync(join(trial, b));
  } finally {
    rmSync(trial, { recursive: true, force: true });
  }
}
