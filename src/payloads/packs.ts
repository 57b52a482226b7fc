// Keeps small payloads that arrive together in one file, so that they share its two fsyncs (A1).
//
//   <dir>/packs/<uuid>.pack    the number of payloads, then the hash and size of each, then their bytes in that order
//
// A pack is never changed in place. To remove payloads, it is replaced atomically with one that lacks them, so a crash
// cannot damage the others, and the bytes of a deleted job do not stay behind.

import { randomUUID } from "node:crypto";
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { unlessMissing } from "../lib/files/missing.ts";
import { systemCode } from "../lib/files/no-space.ts";
import { writeWhole } from "../lib/files/whole-file.ts";
import type { Log } from "../lib/log.ts";
import type { PayloadHash } from "../protocol/ids.ts";
import { packsFolder, type PayloadDirs, setAside } from "./payload-files.ts";

export type PackContent = ReadonlyMap<PayloadHash, Uint8Array>;
type PackIndex = ReadonlyMap<PayloadHash, number>;

/** Reading one payload reads its entire pack. */
export const packBytesMax = 1024 * 1024;
/** With this many payloads, the index fills one block. */
export const packPayloadsMax = 113;

const countBytes = 4;
const hashBytes = 32;
const entryBytes = hashBytes + 4;
const extension = ".pack";
const packsPerTurn = 256;

export class Packs {
  readonly #dirs: PayloadDirs;
  readonly #log: Log;
  /** The pack of each payload. A payload in any other pack is dropped when that pack is pruned. */
  readonly #files = new Map<PayloadHash, string>();
  /** A request for many payloads reads each pack once. */
  readonly #reading = new Map<string, Promise<PackContent | undefined>>();
  /** The packs that still hold dropped payloads, because their last rewrite failed. */
  readonly #unpruned = new Set<string>();
  #pruning = Promise.resolve();

  constructor(dirs: PayloadDirs, log: Log) {
    this.#dirs = dirs;
    this.#log = log;
  }

  /** Adds the packed payloads to `sizes`, and removes what a crash has left. */
  async scan(sizes: Map<PayloadHash, number>): Promise<void> {
    for (const [i, name] of (await readdir(this.#dirs.packs)).entries()) {
      if ((i + 1) % packsPerTurn === 0) await nextTurn();
      const file = join(this.#dirs.packs, name);
      if (name.endsWith(".draft")) {
        await rm(file, { force: true });
        continue;
      }
      const index = readIndex(file);
      if (!index) await setAside(this.#dirs, file, "it is not a valid pack", this.#log);
      const fresh = [...(index ?? [])].filter(([hash]) => !sizes.has(hash));
      for (const [hash, size] of fresh) {
        sizes.set(hash, size);
        this.adopt(hash, file);
      }
      if (index && fresh.length < index.size) await this.prune(file);
    }
  }

  has(hash: PayloadHash): boolean {
    return this.#files.has(hash);
  }

  fileOf(hash: PayloadHash): string | undefined {
    return this.#files.get(hash);
  }

  /** Resolves with the path of a new, durable pack. The caller adopts its payloads, or prunes it. */
  async write(content: PackContent): Promise<string> {
    const file = join(this.#dirs.packs, randomUUID() + extension);
    await writeWhole(file, encode(content));
    return file;
  }

  adopt(hash: PayloadHash, file: string): void {
    this.#files.set(hash, file);
  }

  /** Returns the pack that the caller must prune, if the payload was in one. */
  forget(hash: PayloadHash): string | undefined {
    const file = this.#files.get(hash);
    this.#files.delete(hash);
    return file;
  }

  /** The bytes are not verified. They are undefined if the pack is missing or damaged. */
  async read(hash: PayloadHash): Promise<Uint8Array | undefined> {
    const file = this.#files.get(hash);
    if (file === undefined) return undefined;
    const reading =
      this.#reading.get(file) ?? readPack(file).finally(() => this.#reading.delete(file));
    this.#reading.set(file, reading);
    return (await reading)?.get(hash);
  }

  /** Drops the payloads that no longer belong to the pack. Never rejects: on a full disk they stay until `pruneAgain`. */
  prune(file: string): Promise<void> {
    this.#pruning = this.#pruning
      .then(() => this.#rewrite(file))
      .catch((error: unknown) => {
        this.#unpruned.add(file);
        this.#log.warn("failed to delete payloads; will retry", { file, error });
      });
    return this.#pruning;
  }

  async pruneAgain(): Promise<void> {
    await Promise.all([...this.#unpruned].map((file) => this.prune(file)));
  }

  async #rewrite(file: string): Promise<void> {
    this.#unpruned.delete(file);
    const content = await readPack(file);
    const kept = new Map([...(content ?? [])].filter(([hash]) => this.#files.get(hash) === file));
    if (kept.size === 0) await rm(file, { force: true });
    else if (kept.size !== content?.size) await writeWhole(file, encode(kept));
  }
}

/** Lists the packed payloads of a store that is not open. */
export async function listPacked(dir: string): Promise<Map<PayloadHash, number>> {
  const folder = packsFolder(dir);
  const sizes = new Map<PayloadHash, number>();
  // A store that only older versions have opened lacks the folder.
  for (const name of (await unlessMissing(readdir(folder))) ?? []) {
    const index = name.endsWith(extension) ? readIndex(join(folder, name)) : undefined;
    for (const [hash, size] of index ?? []) sizes.set(hash, size);
  }
  return sizes;
}

function encode(content: PackContent): Buffer {
  const head = Buffer.alloc(headBytes(content.size));
  head.writeUInt32LE(content.size);
  for (const [i, [hash, { length }]] of [...content].entries()) {
    head.write(hash, headBytes(i), "hex");
    head.writeUInt32LE(length, headBytes(i) + hashBytes);
  }
  return Buffer.concat([head, ...content.values()]);
}

function headBytes(count: number): number {
  return countBytes + count * entryBytes;
}

/** Blocks, because a start reads every index, and the thread pool would cost far more than the reads. */
function readIndex(file: string): PackIndex | undefined {
  const handle = openSync(file, "r");
  try {
    const head = Buffer.alloc(headBytes(packPayloadsMax));
    return indexIn(head.subarray(0, readSync(handle, head)), fstatSync(handle).size);
  } catch (error) {
    // One bad sector, or a stray folder, must not keep the master from starting.
    if (["EIO", "EISDIR"].includes(systemCode(error))) return undefined;
    throw error;
  } finally {
    closeSync(handle);
  }
}

async function readPack(file: string): Promise<PackContent | undefined> {
  const bytes = await unlessMissing(readFile(file));
  const index = bytes && indexIn(bytes, bytes.length);
  if (!index) return undefined;
  let end = headBytes(index.size);
  return new Map([...index].map(([hash, size]) => [hash, bytes.subarray(end, (end += size))]));
}

/** Returns undefined unless the sizes add up to that of the file. */
function indexIn(head: Buffer, fileBytes: number): PackIndex | undefined {
  const count = head.length < countBytes ? Infinity : head.readUInt32LE();
  if (headBytes(count) > head.length) return undefined;
  const index = new Map<PayloadHash, number>();
  for (let at = countBytes; at < headBytes(count); at += entryBytes)
    index.set(head.toString("hex", at, at + hashBytes), head.readUInt32LE(at + hashBytes));
  const total = [...index.values()].reduce((sum, size) => sum + size, headBytes(index.size));
  return total === fileBytes ? index : undefined;
}
