// A content-addressed store on the local disk, for payloads that are too large to send inline (A1).
//
// One store in one process owns the folder. The store does not decide which payloads to free (a journal entry
// does), and it does not copy them to other masters.
//
// - When `put` resolves, the payload matches its hash and is fsynced under its final name, or in a pack.
// - A `put` that fails or crashes leaves nothing that `has` would report.
// - A slow client cannot block a fast one. Each `put` writes its own temporary file, the first to finish wins, and the
//   others only drain their source.
// - Renames and deletions of one hash are serialized, so freeing an old copy never removes a new one.

import { createHash, hash as hashOf } from "node:crypto";
import { existsSync } from "node:fs";
import { link, open, rm, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";
import { systemCode } from "../lib/files/no-space.ts";
import { renameDurably } from "../lib/files/whole-file.ts";
import { silentLog, type Log } from "../lib/log.ts";
import { SkeinError } from "../protocol/errors.ts";
import { hashPattern, type PayloadHash } from "../protocol/ids.ts";
import { packBytesMax, packPayloadsMax, Packs } from "./packs.ts";
import { TempPayload } from "./temp-payload.ts";
import { checkPayloadSpace, diskError, makePayloadDirs, payloadFile } from "./payload-files.ts";
import { scanPayloadDirs, setAside, type PayloadDirs } from "./payload-files.ts";

/** Bytes `start` … `end - 1`, as in `slice`. The range is clamped to the payload's size. */
export interface PayloadRange {
  readonly start: number;
  readonly end: number;
}

export interface PayloadRead extends PayloadRange {
  /** The size of the whole payload. */
  readonly size: number;
  /** Consume or destroy the stream. It holds the file open even if the payload is deleted. */
  readonly stream: Readable;
}

export interface PayloadStore {
  has(hash: PayloadHash): boolean;
  size(hash: PayloadHash): number | undefined;
  /** Resolves with the size once the payload is durable. Closes a source that it only partly reads. */
  put(hash: PayloadHash, source: PayloadSource, options: PutOptions): Promise<number>;
  /** Resolves with the hashes once all payloads are durable. */
  addAll(all: readonly Uint8Array[], options: AddAllOptions): Promise<PayloadHash[]>;
  /** Stores bytes whose hash is not known yet. */
  add(
    source: AsyncIterable<Uint8Array>,
    options: PutOptions,
  ): Promise<{ hash: PayloadHash; size: number }>;
  /** Stores a hard link to a file that is known to have this hash. Resolves false if it cannot be linked. */
  link(hash: PayloadHash, file: { readonly path: string; readonly size: number }): Promise<boolean>;
  /** Streams a payload, or returns undefined if it is missing. The receiver must verify the hash. */
  read(hash: PayloadHash, range?: Partial<PayloadRange>): Promise<PayloadRead | undefined>;
  /** Reads and verifies a whole payload. Returns undefined if it is missing or damaged. */
  bytes(hash: PayloadHash): Promise<Uint8Array | undefined>;
  /** Checks a payload's hash. A damaged payload is set aside and counts as missing from then on. */
  verify(hash: PayloadHash): Promise<"intact" | "damaged" | "missing">;
  /** Returns the number of bytes freed. Skips unknown hashes. */
  delete(hashes: Iterable<PayloadHash>): Promise<number>;
  /** Removes the bytes of deleted payloads whose pack could not be rewritten, as on a full disk. */
  retryDeletions(): Promise<void>;
  /** Lists all stored hashes, for comparison with the state after a restart. */
  hashes(): IterableIterator<PayloadHash>;
  usage(): { readonly payloads: number; readonly bytes: number };
}

export type PayloadSource = Uint8Array | AsyncIterable<Uint8Array>;

export interface PutOptions {
  readonly maxBytes: number;
  /** The expected size, if known. It lets the store refuse a payload before it fills the disk. */
  readonly bytes?: number;
}

export interface AddAllOptions {
  readonly maxBytes: number;
}

export interface PayloadStoreOptions {
  readonly dir: string;
  readonly log?: Log;
}

export async function openPayloadStore(options: PayloadStoreOptions): Promise<PayloadStore> {
  const log = options.log ?? silentLog;
  try {
    const dirs = await makePayloadDirs(options.dir);
    const sizes = await scanPayloadDirs(dirs, log);
    const packs = new Packs(dirs, log);
    await packs.scan(sizes);
    return new DiskStore(dirs, packs, log, sizes);
  } catch (cause) {
    throw diskError(cause, `The payload store at ${options.dir} cannot be opened`);
  }
}

const sliceBytes = 256 * 1024;
/** Stands for the hash in messages about an upload that has none yet. */
const unnamed = "data";

class DiskStore implements PayloadStore {
  readonly #dirs: PayloadDirs;
  readonly #packs: Packs;
  readonly #log: Log;
  readonly #sizes: Map<PayloadHash, number>;
  /** Running puts from memory. They cannot stall, so puts of the same hash share one write. */
  readonly #fromMemory = new Map<PayloadHash, Promise<number>>();
  /** The last pending rename or deletion of each hash. */
  readonly #settling = new Map<PayloadHash, Promise<void>>();
  #bytes = 0;
  #tempFiles = 0;

  constructor(dirs: PayloadDirs, packs: Packs, log: Log, sizes: Map<PayloadHash, number>) {
    this.#dirs = dirs;
    this.#packs = packs;
    this.#log = log;
    this.#sizes = sizes;
    for (const size of sizes.values()) this.#bytes += size;
  }

  has(hash: PayloadHash): boolean {
    return this.#sizes.has(hash);
  }

  size(hash: PayloadHash): number | undefined {
    return this.#sizes.get(hash);
  }

  hashes(): IterableIterator<PayloadHash> {
    return this.#sizes.keys();
  }

  usage(): { payloads: number; bytes: number } {
    return { payloads: this.#sizes.size, bytes: this.#bytes };
  }

  async put(
    hash: PayloadHash,
    source: PayloadSource,
    { maxBytes, bytes = 0 }: PutOptions,
  ): Promise<number> {
    if (!hashPattern.test(hash)) {
      throw new SkeinError("bad_request", "A payload hash must be 64 lower-case hex digits");
    }
    if (!this.has(hash)) await checkPayloadSpace(this.#dirs.incoming, hash, bytes);
    if (!(source instanceof Uint8Array)) return this.#receive(hash, source, maxBytes);
    if (source.length > maxBytes) throw tooLarge(hash, maxBytes);
    if (this.has(hash)) return this.#drained(hash, source.length);
    const known = this.#fromMemory.get(hash);
    if (known) return known;
    const putting = this.#receive(hash, slices(source), maxBytes);
    this.#fromMemory.set(hash, putting);
    return putting.finally(() => this.#fromMemory.delete(hash));
  }

  async #receive(
    hash: PayloadHash,
    source: AsyncIterable<Uint8Array>,
    maxBytes: number,
  ): Promise<number> {
    let temp = this.has(hash) ? undefined : await this.#openTempFile(hash);
    let received = 0;
    try {
      for await (const chunk of source) {
        received += chunk.length;
        if (received > maxBytes) throw tooLarge(hash, maxBytes);
        if (temp && this.has(hash)) temp = await temp.discard();
        await temp?.write(chunk);
      }
      if (temp && this.has(hash)) temp = await temp.discard();
      if (!temp) return this.#drained(hash, received);
      const actual = temp.digest();
      if (actual !== hash) throw differs(hash, `their hash is ${actual}`);
      await temp.finish();
      const { path } = temp;
      await this.#alone(hash, () => this.#keep(hash, path, received));
      return received;
    } finally {
      await temp?.discard();
    }
  }

  async addAll(all: readonly Uint8Array[], { maxBytes }: AddAllOptions) {
    if (all.some(({ length }) => length > maxBytes)) throw tooLarge(unnamed, maxBytes);
    const named = all.map((bytes) => [hashOf("sha256", bytes), bytes] as const);
    const fresh = new Map(named.filter(([hash]) => !this.has(hash)));
    const total = [...fresh.values()].reduce((sum, { length }) => sum + length, 0);
    if (fresh.size > 1 && fresh.size <= packPayloadsMax && total <= packBytesMax)
      await this.#pack(fresh);
    // This stores what was not packed, and what was freed meanwhile.
    await Promise.all(named.map(([hash, bytes]) => this.put(hash, bytes, { maxBytes })));
    return named.map(([hash]) => hash);
  }

  async #pack(content: ReadonlyMap<PayloadHash, Uint8Array>): Promise<void> {
    const file = await this.#packs.write(content).catch((cause: unknown) => {
      throw diskError(cause, "Failed to store a payload");
    });
    // Pruning drops whatever is not adopted yet, so all payloads are adopted in one step, once no rename is under way.
    const pending = () => [...content.keys()].flatMap((hash) => this.#settling.get(hash) ?? []);
    while (pending().length > 0) await Promise.allSettled(pending());
    const fresh = [...content].filter(([hash]) => !this.has(hash));
    for (const [hash, { length }] of fresh) {
      this.#packs.adopt(hash, file);
      this.#remember(hash, length);
    }
    if (fresh.length < content.size) await this.#packs.prune(file);
  }

  async add(
    source: AsyncIterable<Uint8Array>,
    { maxBytes, bytes = 0 }: PutOptions,
  ): Promise<{ hash: PayloadHash; size: number }> {
    await checkPayloadSpace(this.#dirs.incoming, unnamed, bytes);
    const temp = await this.#openTempFile(unnamed);
    let size = 0;
    try {
      for await (const chunk of source) {
        size += chunk.length;
        if (size > maxBytes) throw tooLarge(unnamed, maxBytes);
        await temp.write(chunk);
      }
      const hash = temp.digest();
      await temp.finish();
      await this.#alone(hash, () => this.#keep(hash, temp.path, size));
      return { hash, size };
    } finally {
      await temp.discard();
    }
  }

  async link(hash: PayloadHash, file: { path: string; size: number }): Promise<boolean> {
    const temp = join(this.#dirs.incoming, `link.${++this.#tempFiles}`);
    try {
      await link(file.path, temp);
      await this.#alone(hash, () => this.#keep(hash, temp, file.size));
    } catch {
      // The file is on another disk, or has just been deleted. The caller copies the bytes instead.
    }
    await rm(temp, { force: true }).catch(() => {});
    return this.has(hash);
  }

  #drained(hash: PayloadHash, received: number): number {
    const size = this.#sizes.get(hash);
    if (size === undefined) {
      throw new SkeinError(
        "internal",
        `Payload ${hash} was freed while it was being uploaded again`,
        {
          hint: "Retry the upload.",
        },
      );
    }
    if (size !== received) throw differs(hash, `expected ${size} bytes, but received ${received}`);
    return size;
  }

  async #openTempFile(hash: PayloadHash): Promise<TempPayload> {
    const path = join(this.#dirs.incoming, `${hash}.${++this.#tempFiles}`);
    try {
      return new TempPayload(path, await open(path, "wx"));
    } catch (cause) {
      throw diskError(cause, `Payload ${hash} cannot be stored`);
    }
  }

  async #keep(hash: PayloadHash, temp: string, size: number): Promise<void> {
    if (this.has(hash)) return;
    const file = payloadFile(this.#dirs, hash, size);
    try {
      await renameDurably(temp, file);
    } catch (cause) {
      // The rename may have happened without being durable, so remove the file.
      await rm(file, { force: true }).catch(() => {});
      throw diskError(cause, `Payload ${hash} cannot be stored`);
    }
    this.#remember(hash, size);
  }

  #remember(hash: PayloadHash, size: number): void {
    this.#sizes.set(hash, size);
    this.#bytes += size;
  }

  async read(
    hash: PayloadHash,
    range: Partial<PayloadRange> = {},
  ): Promise<PayloadRead | undefined> {
    const size = this.#sizes.get(hash);
    if (size === undefined) return undefined;
    const end = Math.min(range.end ?? size, size);
    const start = Math.min(Math.max(range.start ?? 0, 0), end);
    if (this.#packs.has(hash)) {
      const bytes = await this.bytes(hash);
      const chunks = bytes && slices(Buffer.from(bytes.subarray(start, end)));
      return chunks && { size, start, end, stream: Readable.from(chunks, { objectMode: false }) };
    }
    const handle = await this.#open(hash);
    if (!handle) return undefined;
    if (start < end) {
      const stream = handle.createReadStream({ start, end: end - 1, highWaterMark: sliceBytes });
      return { size, start, end, stream };
    }
    await handle.close();
    return { size, start, end, stream: Readable.from([]) };
  }

  async bytes(hash: PayloadHash): Promise<Uint8Array | undefined> {
    const bytes = new Uint8Array(this.#sizes.get(hash) ?? 0);
    let offset = 0;
    const state = await this.#check(hash, (chunk) => {
      bytes.set(chunk, offset);
      offset += chunk.length;
    });
    return state === "intact" ? bytes : undefined;
  }

  verify(hash: PayloadHash): Promise<"intact" | "damaged" | "missing"> {
    return this.#check(hash, () => {});
  }

  async #check(
    hash: PayloadHash,
    take: (chunk: Uint8Array) => void,
  ): Promise<"intact" | "damaged" | "missing"> {
    if (this.#packs.has(hash)) return this.#checkPacked(hash, take);
    const size = this.#sizes.get(hash);
    const handle = await this.#open(hash);
    if (size === undefined || !handle) return "missing";
    const hasher = createHash("sha256");
    let left = size;
    try {
      // Hash in slices, because half a gigabyte at once would block the event loop.
      // The extra byte shows a file that is too long. A small payload takes one read, and no stream.
      const buffer = Buffer.allocUnsafe(Math.min(sliceBytes, size + 1));
      for (;;) {
        const { bytesRead } = await handle.read(buffer);
        left -= bytesRead;
        if (bytesRead === 0 || left < 0) break;
        hasher.update(buffer.subarray(0, bytesRead));
        take(buffer.subarray(0, bytesRead));
        if (left === 0 && bytesRead < buffer.length) break;
      }
    } catch (cause) {
      throw diskError(cause, `Payload ${hash} cannot be read`);
    } finally {
      await handle.close();
    }
    if (left === 0 && hasher.digest("hex") === hash) return "intact";
    await this.#alone(hash, () => this.#setAside(hash, size));
    return "damaged";
  }

  async #checkPacked(hash: PayloadHash, take: (bytes: Uint8Array) => void) {
    const file = this.#packs.fileOf(hash);
    const bytes = await this.#packs.read(hash).catch((cause: unknown) => {
      throw diskError(cause, `Payload ${hash} cannot be read`);
    });
    if (bytes && hashOf("sha256", bytes) === hash) {
      take(bytes);
      return "intact";
    }
    if (this.#packs.fileOf(hash) !== file) return "missing";
    this.#log.error("corrupt payload deleted; treating it as missing", { hash, file });
    await this.delete([hash]);
    return "damaged";
  }

  async #setAside(hash: PayloadHash, size: number): Promise<void> {
    if (this.#sizes.get(hash) !== size || this.#packs.has(hash)) return;
    this.#forget(hash, size);
    await setAside(
      this.#dirs,
      payloadFile(this.#dirs, hash, size),
      "its hash does not match",
      this.#log,
    );
  }

  /** The payloads count as missing immediately, before their files are removed. */
  async delete(hashes: Iterable<PayloadHash>): Promise<number> {
    let freed = 0;
    const removals: Promise<void>[] = [];
    const packs = new Set<string>();
    for (const hash of hashes) {
      const size = this.#sizes.get(hash);
      if (size === undefined) continue;
      // A crash before the removal only leaves an unreferenced file, which is harmless.
      this.#forget(hash, size);
      freed += size;
      // Keep a payload that was stored again in the meantime.
      const remove = async () => {
        if (this.#sizes.has(hash)) return;
        await rm(payloadFile(this.#dirs, hash, size), { force: true });
      };
      const pack = this.#packs.forget(hash);
      if (pack === undefined) removals.push(this.#alone(hash, remove));
      else packs.add(pack);
    }
    await Promise.all([...removals, ...[...packs].map((pack) => this.#packs.prune(pack))]);
    return freed;
  }

  retryDeletions(): Promise<void> {
    return this.#packs.pruneAgain();
  }

  #forget(hash: PayloadHash, size: number): void {
    if (this.#sizes.delete(hash)) this.#bytes -= size;
  }

  async #open(hash: PayloadHash): Promise<FileHandle | undefined> {
    const size = this.#sizes.get(hash);
    if (size === undefined) return undefined;
    try {
      return await open(payloadFile(this.#dirs, hash, size), "r");
    } catch (cause) {
      if (systemCode(cause) !== "ENOENT") throw diskError(cause, `Payload ${hash} cannot be read`);
      // The file was just deleted, either by this store or by hand.
      await this.#alone(hash, () => this.#missed(hash, size));
      return undefined;
    }
  }

  async #missed(hash: PayloadHash, size: number): Promise<void> {
    if (!this.has(hash) || this.#packs.has(hash)) return;
    if (existsSync(payloadFile(this.#dirs, hash, size))) return;
    this.#log.error("payload missing from disk", { hash });
    this.#forget(hash, size);
  }

  /** Runs `step` after all earlier steps for this hash. */
  async #alone(hash: PayloadHash, step: () => Promise<void>): Promise<void> {
    const before = this.#settling.get(hash);
    const running = before ? before.then(step, step) : step();
    this.#settling.set(hash, running);
    try {
      await running;
    } finally {
      if (this.#settling.get(hash) === running) this.#settling.delete(hash);
    }
  }
}

async function* slices(bytes: Uint8Array): AsyncIterable<Uint8Array> {
  for (let at = 0; at < bytes.length; at += sliceBytes) {
    yield bytes.subarray(at, at + sliceBytes);
  }
}

function tooLarge(hash: PayloadHash, maxBytes: number): SkeinError {
  return new SkeinError("too_large", `Payload ${hash} is larger than ${maxBytes} bytes`, {
    hint: `Send at most ${maxBytes} bytes.`,
  });
}

function differs(hash: PayloadHash, why: string): SkeinError {
  return new SkeinError(
    "payload_differs",
    `The uploaded bytes do not match payload ${hash}: ${why}`,
  );
}
