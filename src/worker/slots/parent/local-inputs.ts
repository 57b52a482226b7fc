// The files and unpacked folders that tasks get from `path()`. All slots of a worker share them, so a data
// set is unpacked once.
//
// - A sandbox mounts them read-only. Without one, a task may be able to write to them. An input is then
//   compared with its first state before each use, and is made again if it differs (B12). If tasks have used it
//   at the same time, it is also compared after each of them.
// - An input that nobody uses stays for a while, unless the disk is short of room.

import { createHash, randomUUID } from "node:crypto";
import { createReadStream, lstatSync, readdirSync } from "node:fs";
import { chmod, lstat, mkdir, rm, statfs, utimes } from "node:fs/promises";
import { join, posix } from "node:path";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { isNoSpace } from "../../../lib/files/no-space.ts";
import type { Log } from "../../../lib/log.ts";
import { isLocalName } from "../../../lib/platform/paths.ts";
import { orElse } from "../../../lib/untrusted.ts";
import type { FileRef } from "../../../protocol/data/values.ts";
import { NoInputError, type TaskFiles } from "../../payloads/task-files.ts";
import { inputsFolder, removeFiles } from "./slot-folder.ts";

const idleFileMs = 60_000;
const idleFolderMs = 600_000;
/**
 * File timestamps advance in ticks. To make a write detectable, a file is backdated, and for a folder the worker waits
 * one tick.
 */
const tickMs = 11;
const idleMax = 64;
/** Unused inputs may take this share of the disk's free room. */
const idleShare = 0.1;
/** Without a sandbox, tasks that run at the same time each get their own copy of a file up to this size. */
const ownBytesMax = 64 * 1_024 * 1_024;
/** A folder with more entries is not compared before each use, but for at most a tenth of the time. */
const entriesPerTurn = 1_000;

export interface LocalInputsOptions {
  readonly dataDir: string;
  readonly isSandboxed: boolean;
  readonly clock: Clock;
  readonly log: Log;
}

export interface LocalInput {
  readonly path: string;
  /** Whether it differs from its first state, and another task has used it since it was opened. */
  hasChangedWhileShared(isCommand: boolean): boolean;
  release(): void;
}

interface Entry {
  readonly key: string;
  readonly file: FileRef;
  readonly folder: string;
  readonly path: string;
  /** The creation or comparison in progress. It resolves with whether the input can be used. */
  pending: Promise<boolean> | undefined;
  state: string;
  trustedUntil: number;
  /** A link into the store is cheap to make again, and would keep the bytes of a deleted blob on the disk. */
  isLink: boolean;
  users: number;
  /** How often it has been opened. */
  opens: number;
  hasChanged?: boolean;
}

export class LocalInputs {
  readonly #o: LocalInputsOptions;
  readonly #usable = new Map<string, Set<Entry>>();
  /** The one that has been unused for longest comes first. */
  readonly #idle = new Map<Entry, CancelTimer>();
  readonly #removals = new Set<Promise<void>>();
  readonly #closing = new AbortController();

  constructor(options: LocalInputsOptions) {
    this.#o = options;
  }

  /** Returns a new path that slots can read. */
  async newPath(): Promise<string> {
    const folder = inputsFolder(this.#o.dataDir);
    await mkdir(folder, { recursive: true });
    return join(folder, randomUUID());
  }

  async open(file: FileRef, files: TaskFiles): Promise<LocalInput> {
    const key = inputKey(file);
    const isShared = this.#o.isSandboxed || file.encoding === "tar" || file.size > ownBytesMax;
    for (;;) {
      const found = [...(this.#usable.get(key) ?? [])].find((one) => isShared || one.users === 0);
      const entry = found ?? this.#add(key, file);
      const wasInUse = entry.users++ > 0;
      const opens = ++entry.opens;
      this.#wake(entry);
      let isUsable = false;
      try {
        isUsable = await (entry.pending ??= found
          ? this.#compare(entry)
          : this.#make(entry, files));
      } catch (error) {
        // Another attempt was making the input, and may just have been cancelled.
        if (!found || error instanceof NoInputError) throw error;
      } finally {
        entry.pending = undefined;
        if (!isUsable) this.#retire(entry);
        if (!isUsable) this.#release(entry);
      }
      if (!isUsable) continue;
      return {
        path: entry.path,
        hasChangedWhileShared: (isCommand) =>
          (wasInUse || entry.opens > opens) && this.#hasChanged(entry, isCommand),
        release: () => this.#release(entry),
      };
    }
  }

  /** Removes the inputs that nobody uses, because the disk needs the room. */
  async removeIdle(): Promise<void> {
    for (const entry of this.#idle.keys()) this.#remove(entry);
    await Promise.all(this.#removals);
  }

  close(): Promise<void> {
    this.#closing.abort();
    return this.removeIdle();
  }

  #add(key: string, file: FileRef): Entry {
    const folder = join(inputsFolder(this.#o.dataDir), randomUUID());
    const path = join(folder, localName(file));
    const fresh = { pending: undefined, state: "", trustedUntil: 0, isLink: false, users: 0 };
    const entry: Entry = { key, file, folder, path, opens: 0, ...fresh };
    this.#usable.set(key, (this.#usable.get(key) ?? new Set<Entry>()).add(entry));
    return entry;
  }

  async #make(entry: Entry, files: TaskFiles): Promise<boolean> {
    const { file, folder, path } = entry;
    try {
      await mkdir(folder, { recursive: true });
      await this.#makeRoom(entry);
      if (file.encoding === "tar") await this.#unpack(entry, files);
      else {
        // A link into the store cannot have a mode of its own.
        const exposed = !this.#o.isSandboxed || file.mode !== undefined;
        await files.need(file, { target: path, exposed });
        if (file.mode !== undefined) await chmod(path, (file.mode & 0o555) | 0o400);
        entry.isLink = (await lstat(path)).nlink > 1;
        if (!entry.isLink) await utimes(path, new Date(), new Date(Date.now() - 2_000));
      }
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      await this.removeIdle();
      throw new NoInputError(file.hash, `the worker's disk has no space for ${file.name}`);
    }
    entry.state = await this.#stateOf(entry);
    return true;
  }

  async #makeRoom({ folder, file }: Entry): Promise<void> {
    const { bavail, bsize } = await statfs(folder);
    // The stored file may have to be fetched too.
    const allowed = (bavail * bsize - 2 * file.size) * idleShare;
    let bytes = 0;
    for (const idle of [...this.#idle.keys()].reverse()) {
      bytes += idle.file.size;
      if (bytes > allowed) this.#remove(idle);
    }
    if (bytes > allowed) await Promise.all(this.#removals);
  }

  async #unpack({ file, path }: Entry, files: TaskFiles): Promise<void> {
    const { unpackFolder } = await import("../../../lib/tar/unpack.ts");
    const target = await this.newPath();
    const { signal } = this.#closing;
    // The stream is opened when it is first read, so that it cannot fail without a listener.
    async function* archive(): AsyncGenerator<Uint8Array> {
      yield* createReadStream(target, { highWaterMark: 256 * 1_024, signal });
    }
    try {
      await files.need(file, { target });
      await unpackFolder(archive(), path, { readOnly: true });
      await sleep(tickMs);
    } finally {
      await rm(target, { force: true });
    }
  }

  async #compare(entry: Entry): Promise<boolean> {
    if (this.#o.clock.now() < entry.trustedUntil) return true;
    // An input that cannot be read has changed too.
    if ((await this.#stateOf(entry).catch(() => "")) === entry.state) return true;
    entry.hasChanged = true;
    const { name, hash } = entry.file;
    this.#o.log.warn("a task modified its read-only input; recreating it", { name, hash });
    return false;
  }

  /** This is synchronous, because the attempt's outcome depends on the result. */
  #hasChanged(entry: Entry, isCommand: boolean): boolean {
    // A command gets a copy of a smaller input (../commands/mirror-input.ts).
    if (this.#o.isSandboxed || (isCommand && entry.file.size <= ownBytesMax)) return false;
    if (entry.hasChanged) return true;
    // A function may take far less time than the comparison.
    if (!isCommand && this.#o.clock.now() < entry.trustedUntil) return false;
    entry.hasChanged = orElse(() => [...this.#describe(entry)].at(-1), "") !== entry.state;
    if (entry.hasChanged) this.#retire(entry);
    return entry.hasChanged;
  }

  async #stateOf(entry: Entry): Promise<string> {
    let state = "";
    for (state of this.#describe(entry)) if (state === "") await nextTurn();
    return state;
  }

  /**
   * Yields "" wherever it may be paused, and then a digest of names, modes, sizes and times. The calls are
   * synchronous, because the kernel has them cached.
   */
  *#describe(entry: Entry): Generator<string> {
    const { clock, isSandboxed } = this.#o;
    const started = clock.now();
    const digest = createHash("sha256");
    const stack = [entry.path];
    let count = 0;
    for (let path = stack.pop(); path !== undefined; path = stack.pop()) {
      const found = lstatSync(path);
      digest.update(
        found.isDirectory() ? `${path}\0` : `${path}\0${found.mode} ${found.size} ${found.mtimeMs}`,
      );
      if (found.isDirectory() && !isSandboxed) {
        for (const name of readdirSync(path)) stack.push(`${path}/${name}`);
      }
      if (++count % entriesPerTurn === 0) yield "";
    }
    if (count > entriesPerTurn) entry.trustedUntil = started + 10 * (clock.now() - started);
    yield digest.digest("hex");
  }

  #release(entry: Entry): void {
    if (--entry.users > 0) return;
    const isUsable = this.#usable.get(entry.key)?.has(entry);
    if (!isUsable || entry.isLink || this.#closing.signal.aborted) return this.#remove(entry);
    const ms = entry.file.encoding === "tar" ? idleFolderMs : idleFileMs;
    const cancel = this.#o.clock.after(ms, () => this.#remove(entry));
    if (this.#idle.set(entry, cancel).size <= idleMax) return;
    // A task with many small files must not push out the data set that all tasks read.
    const older = [...this.#idle.keys()].slice(0, idleMax / 2);
    const [cheapest = entry] = older.sort((a, b) => a.file.size - b.file.size);
    this.#remove(cheapest);
  }

  #wake(entry: Entry): void {
    this.#idle.get(entry)?.();
    this.#idle.delete(entry);
  }

  /** No further task gets this input. */
  #retire(entry: Entry): void {
    const all = this.#usable.get(entry.key);
    if (all?.delete(entry) && all.size === 0) this.#usable.delete(entry.key);
  }

  #remove(entry: Entry): void {
    this.#wake(entry);
    this.#retire(entry);
    const removal = removeFiles(entry.folder, this.#o.log).then(() => {
      this.#removals.delete(removal);
    });
    this.#removals.add(removal);
  }
}

/** Files with the same key can have the same local path. */
export function inputKey(file: FileRef): string {
  return `${file.hash} ${file.encoding} ${file.mode} ${localName(file)}`;
}

/** Programs rely on a file's extension, so a name that is too long is truncated at the front. */
function localName({ name }: FileRef): string {
  const given = posix.basename(name);
  if (given === ".") return "file";
  const last = isLocalName(given) ? given : `_${given.replace(/[^\w.]|\.$/g, "_")}`;
  return Buffer.byteLength(last) <= 200 ? last : last.slice(-60);
}
