// The blobs on a worker's disk. One store in one thread owns the folder. The leader decides what it deletes.
//
// - A blob counts only when its hash is right, and both its bytes and its name are fsynced.
// - A write that fails or crashes leaves nothing that `has` would report.
// - A file that turns out to be damaged or gone stops counting, and `onLost` says so (B12).
// - Renames, checks and deletions of one hash are serialized, so freeing an old copy never removes a new one.

import { constants, createReadStream } from "node:fs";
import { copyFile, link, mkdir, open, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { dropOldest } from "../../lib/drop-oldest.ts";
import { unlessMissing } from "../../lib/files/missing.ts";
import { writeAt } from "../../lib/files/positioned.ts";
import { renameDurably, syncFolder } from "../../lib/files/whole-file.ts";
import { silentLog, type Log } from "../../lib/log.ts";
import { isWindows } from "../../lib/platform.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { PayloadRange, PayloadSource } from "../payload-store.ts";
import { blobFile, isUntouched, listBlobFiles, loadSums, measureFile } from "./blob-files.ts";
import { removeBlobFile, saveSums, stamp, throwDiskError } from "./blob-files.ts";
import { type BlobId } from "./blob-files.ts";
import { blockBytes, inBuffers, BlockHasher, type Measured } from "./blocks.ts";
import { TempFile } from "./temp-file.ts";
import { readChecked, unlessUnreadable, type OpenBlob } from "./open-blob.ts";
import type { PartFile } from "./part-file.ts";

export interface BlobStoreOptions {
  readonly dir: string;
  readonly log?: Log;
  /** The folders in which the other workers and masters of this data directory keep their files. */
  readonly neighbours?: () => readonly string[] | Promise<readonly string[]>;
  readonly onLost?: (hash: string) => void;
}

/** What the sender says about its bytes. */
export interface Expected {
  readonly hash?: string | undefined;
  readonly size?: number | undefined;
}

export interface BlobPutOptions extends Expected {
  /** The room that the blob may take. */
  readonly maxBytes?: number | undefined;
}

export async function openBlobStore(options: BlobStoreOptions): Promise<BlobStore> {
  const incoming = join(options.dir, "incoming");
  await rm(incoming, { recursive: true, force: true }).catch(throwDiskError);
  return new BlobStore(options, await listBlobFiles(options.dir).catch(throwDiskError));
}

/** The number of blobs whose sums stay in memory. */
const sumsKeptMax = 1_024;
const asideBytesMax = 256 * 1024 * 1024;

export class BlobStore {
  /** The blobs that are being fetched, and whose chunks the port offers. */
  readonly parts = new Map<string, PartFile>();
  readonly #options: BlobStoreOptions;
  readonly #dir: string;
  readonly #sizes = new Map<string, number>();
  readonly #sums = new Map<string, Buffer>();
  /** The last pending step of each hash. */
  readonly #steps = new Map<string, Promise<unknown>>();
  readonly #verifying = new Map<string, Promise<boolean>>();
  /** The folders whose own names are durable. */
  readonly #folders = new Set<string>();
  /** The blobs that each running `checkFolder` looks for. One that is stored meanwhile is taken out. */
  readonly #recounts = new Set<Set<string>>();
  #bytes = 0;
  #tempFiles = 0;

  constructor(options: BlobStoreOptions, found: readonly BlobId[]) {
    this.#options = options;
    this.#dir = options.dir;
    this.adopt(found);
  }

  /** Registers files that are already at their final paths. They are checked when they are used. */
  adopt(found: readonly BlobId[]): void {
    for (const blob of found) this.#count(blob);
  }

  has(hash: string): boolean {
    return this.#sizes.has(hash);
  }

  size(hash: string): number | undefined {
    return this.#sizes.get(hash);
  }

  list(): BlobId[] {
    return Array.from(this.#sizes, ([hash, size]) => ({ hash, size }));
  }

  usage(): { blobs: number; bytes: number } {
    return { blobs: this.#sizes.size, bytes: this.#bytes };
  }

  /** Resolves once the blob is durable. An error of the source is thrown as it is. */
  async put(source: PayloadSource, options: BlobPutOptions = {}): Promise<BlobId> {
    checkRoom(options.size ?? 0, options);
    await using temp = await this.newTempFile();
    const measurer = new BlockHasher();
    await inBuffers(source instanceof Uint8Array ? [source] : source, (bytes, position) => {
      checkRoom(position + bytes.length, options);
      const writing = temp.write(bytes, position);
      measurer.add(bytes);
      return writing;
    });
    return await this.keep(temp, checkExpected(measurer.result(), options));
  }

  /** Stores a copy. With `move`, it takes the file itself, which stays at its original path if that fails. */
  async putFile(path: string, options: BlobPutOptions & { move?: boolean } = {}): Promise<BlobId> {
    checkRoom((await stat(path)).size, options);
    // Windows seals a file only through a handle that may write.
    const flags = isWindows ? "r+" : "r";
    await using temp = options.move ? await this.#linkTempFile(path, flags) : undefined;
    temp?.startSync();
    const measured = temp && (await measureFile(temp.handle).catch(throwDiskError));
    const blob =
      temp && measured
        ? await this.keep(temp, checkExpected(measured, options))
        : await this.put(contentOf(path), options);
    if (options.move) await rm(path, { force: true });
    return blob;
  }

  /** Gets the blob as a hard link to a neighbour's file (B2). Returns false if none has an intact one. */
  async link(blob: BlobId): Promise<boolean> {
    for (const dir of (await this.#options.neighbours?.()) ?? []) {
      const file = blobFile(dir, blob);
      if (dir === this.#dir || !(await stat(file).catch(() => undefined))) continue;
      await using temp = await this.#linkTempFile(file);
      if (!temp) continue;
      const sums = await loadSums(dir, blob);
      const isKnown = sums && isUntouched(await temp.handle.stat(), blob.size);
      // It would have to be sealed again, which this handle cannot do on Windows.
      if (!isKnown && isWindows) continue;
      const found = isKnown ? { ...blob, sums } : await unlessUnreadable(measureFile(temp.handle));
      if (found?.hash !== blob.hash) continue;
      // A second stamp could hide a write that came after the check.
      await this.keep(temp, found, { isSealed: isKnown === true });
      return true;
    }
    return false;
  }

  async newTempFile(): Promise<TempFile> {
    const path = await this.#tempPath();
    return new TempFile(path, await open(path, "wx+", 0o600).catch(throwDiskError));
  }

  async #linkTempFile(file: string, flags = "r"): Promise<TempFile | undefined> {
    const path = await this.#tempPath();
    try {
      await link(file, path);
      return new TempFile(path, await open(path, flags));
    } catch {
      // The file is gone, or on another file system, or this one has no links. The caller copies instead.
      await rm(path, { force: true });
      return undefined;
    }
  }

  async #tempPath(): Promise<string> {
    const folder = join(this.#dir, "incoming");
    await mkdir(folder, { recursive: true, mode: 0o700 }).catch(throwDiskError);
    return join(folder, String(++this.#tempFiles));
  }

  /**
   * Turns a temporary file into a blob. An existing intact copy is kept, because it may be a hard link to a neighbour's
   * file.
   */
  async keep(temp: TempFile, measured: Measured, { isSealed = false } = {}): Promise<BlobId> {
    const blob = { hash: measured.hash, size: measured.size };
    const file = blobFile(this.#dir, blob);
    await this.#alone(blob.hash, async () => {
      if (this.has(blob.hash) && (await this.#examine(blob)) && this.has(blob.hash)) return;
      await Promise.all([isSealed || temp.seal(), this.#makeFolder(dirname(file))]);
      await renameDurably(temp.path, file).catch(async (error: unknown) => {
        // The rename may have happened without being durable.
        await rm(file, { force: true });
        throw error;
      });
      await saveSums(this.#dir, measured);
      this.#count(blob);
      this.#remember(blob.hash, measured.sums);
    }).catch(throwDiskError);
    return blob;
  }

  async #makeFolder(folder: string): Promise<void> {
    if (await mkdir(folder, { recursive: true, mode: 0o700 })) this.#folders.delete(folder);
    if (this.#folders.has(folder)) return;
    await Promise.all([syncFolder(this.#dir), syncFolder(dirname(this.#dir))]);
    this.#folders.add(folder);
  }

  /** Returns the store's own file, after a check of its size and time. Nobody may write to it. */
  async path(hash: string): Promise<string | undefined> {
    const size = this.#sizes.get(hash);
    if (size === undefined) return undefined;
    const file = blobFile(this.#dir, { hash, size });
    const stats = await unlessMissing(stat(file)).catch(throwDiskError);
    // In a data directory that was copied, the modification times differ although the bytes are intact.
    const isIntact = (stats && isUntouched(stats, size)) || (await this.verify(hash));
    return isIntact && this.has(hash) ? file : undefined;
  }

  /** Returns undefined if the blob is missing or damaged. */
  async open(hash: string): Promise<OpenBlob | undefined> {
    const size = this.#sizes.get(hash);
    if (size === undefined) return undefined;
    const sums = await this.#sumsOf({ hash, size });
    if (!sums) return undefined;
    const suspect = () => this.verify(hash);
    const handle = await unlessMissing(open(blobFile(this.#dir, { hash, size })));
    if (handle) return { handle, size, sums, suspect, [Symbol.asyncDispose]: () => handle.close() };
    await suspect();
    return undefined;
  }

  async #sumsOf(blob: BlobId): Promise<Buffer | undefined> {
    const sums = this.#sums.get(blob.hash) ?? (await loadSums(this.#dir, blob));
    if (sums) this.#remember(blob.hash, sums);
    else await this.verify(blob.hash);
    return this.#sums.get(blob.hash);
  }

  #remember(hash: string, sums: Buffer): void {
    this.#sums.delete(hash);
    this.#sums.set(hash, sums);
    dropOldest(this.#sums, sumsKeptMax);
  }

  /** Makes a checked, read-only copy at a new path. Returns false if the blob is missing or damaged. */
  async copyTo(hash: string, path: string, range?: PayloadRange): Promise<boolean> {
    const copy = () => this.#copy(hash, path, range).catch(throwDiskError);
    // If the blob still counts after a failed copy, only its sums were damaged, and they are repaired.
    return (await copy()) || (this.has(hash) && copy());
  }

  async #copy(hash: string, path: string, range: PayloadRange | undefined): Promise<boolean> {
    await using blob = await this.open(hash);
    if (!blob) return false;
    const end = Math.min(range?.end ?? blob.size, blob.size);
    const start = Math.min(range?.start ?? 0, end);
    const file = blobFile(this.#dir, { hash, size: blob.size });
    const isClone = !range && (await this.path(hash)) && (await clone(file, path));
    await using target = isClone ? undefined : await open(path, "wx", 0o444);
    let isIntact = false;
    try {
      isIntact = await readChecked(blob, { start, end }, async (bytes, position) => {
        if (target) await writeAt(target, bytes, position - start);
      });
    } finally {
      if (!isIntact) await rm(path, { force: true });
    }
    if (!isIntact) await blob.suspect();
    return isIntact;
  }

  /** Checks the whole hash. A damaged blob is set aside and counts as missing from then on. */
  verify(hash: string): Promise<boolean> {
    const check = async () => {
      const size = this.#sizes.get(hash);
      return size !== undefined && this.#examine({ hash, size }).catch(throwDiskError);
    };
    const verifying =
      this.#verifying.get(hash) ??
      this.#alone(hash, check).finally(() => this.#verifying.delete(hash));
    this.#verifying.set(hash, verifying);
    return verifying;
  }

  async #examine(blob: BlobId): Promise<boolean> {
    const file = blobFile(this.#dir, blob);
    await using handle = await unlessMissing(open(file));
    if (!handle) return this.#lose([blob.hash], "blob missing from disk");
    const before = await handle.stat();
    const found = before.size === blob.size && (await unlessUnreadable(measureFile(handle)));
    if (!found || found.hash !== blob.hash) {
      await this.#setAside(blob);
      return this.#lose([blob.hash], "corrupt blob quarantined");
    }
    const isStill = (await handle.stat()).mtimeMs === before.mtimeMs;
    // Without the stamp, the file is only hashed again at its next use.
    if (isStill && !isUntouched(before, blob.size))
      await handle.utimes(stamp, stamp).catch(() => {});
    await saveSums(this.#dir, found);
    this.#remember(blob.hash, found.sums);
    return true;
  }

  /** Keeps only the last damaged file, and never a large one, because nothing would ever free its space. */
  async #setAside(blob: BlobId): Promise<void> {
    const file = blobFile(this.#dir, blob);
    const folder = join(this.#dir, "damaged");
    try {
      await rm(folder, { recursive: true, force: true });
      await mkdir(folder, { recursive: true });
      if (blob.size <= asideBytesMax) await rename(file, join(folder, basename(file)));
    } catch {
      // A full disk has no room for the folder. The file is deleted instead.
    }
    await removeBlobFile(this.#dir, blob).catch(() => {}); // It stops counting on a read-only disk, too.
  }

  #lose(hashes: readonly string[], why: string): false {
    const lost = hashes.filter((hash) => this.#forget(hash));
    if (lost.length === 0) return false;
    const { log = silentLog, onLost } = this.#options;
    log.error(why, { dir: this.#dir, hash: lost[0], blobs: lost.length });
    for (const hash of lost) onLost?.(hash);
    return false;
  }

  /** Notices that the folder was deleted or emptied. While the oldest blob is there, it costs one `stat`. */
  async checkFolder(): Promise<void> {
    const [oldest] = this.#sizes;
    if (!oldest) return;
    const file = blobFile(this.#dir, { hash: oldest[0], size: oldest[1] });
    if (await unlessMissing(stat(file))) return;
    const counted = new Set(this.#sizes.keys());
    this.#recounts.add(counted);
    const found = await listBlobFiles(this.#dir).finally(() => this.#recounts.delete(counted));
    for (const { hash } of found) counted.delete(hash);
    this.#lose([...counted], "blobs missing from disk");
  }

  /** The blobs count as missing at once. Returns the number of bytes freed, and skips unknown hashes. */
  async delete(hashes: Iterable<string>): Promise<number> {
    const blobs = [...hashes].flatMap((hash) => {
      const size = this.#sizes.get(hash) ?? 0;
      return this.#forget(hash) ? [{ hash, size }] : [];
    });
    const errors: unknown[] = [];
    // Thousands of removals at once would take much memory, and make every transfer wait for the disk.
    for (const blob of blobs) {
      const remove = async () => this.has(blob.hash) || removeBlobFile(this.#dir, blob);
      await this.#alone(blob.hash, remove).catch((error: unknown) => errors.push(error));
    }
    if (errors.length > 0) throwDiskError(errors[0]);
    return blobs.reduce((sum, { size }) => sum + size, 0);
  }

  #count({ hash, size }: BlobId): void {
    this.#forget(hash);
    this.#sizes.set(hash, size);
    this.#bytes += size;
    for (const counted of this.#recounts) counted.delete(hash);
  }

  #forget(hash: string): boolean {
    this.#bytes -= this.#sizes.get(hash) ?? 0;
    this.#sums.delete(hash);
    return this.#sizes.delete(hash);
  }

  /** Runs `step` after all earlier steps for this hash. */
  #alone<T>(hash: string, step: () => Promise<T>): Promise<T> {
    const running = this.#steps.get(hash)?.then(step, step) ?? step();
    this.#steps.set(hash, running);
    return running.finally(() => this.#steps.get(hash) === running && this.#steps.delete(hash));
  }
}

function checkRoom(size: number, { maxBytes = Infinity }: BlobPutOptions): void {
  if (size <= maxBytes) return;
  const room = Math.max(0, maxBytes).toLocaleString("en-US");
  throw new SkeinError(
    "no_room",
    `The data exceeds the worker's available space of ${room} bytes.`,
  );
}

function checkExpected(
  found: Measured,
  { hash = found.hash, size = found.size }: Expected,
): Measured {
  if (hash === found.hash && size === found.size) return found;
  const message =
    size === found.size
      ? `The uploaded bytes do not match payload ${hash}: their hash is ${found.hash}`
      : `Expected ${size} bytes, but received ${found.size}.`;
  throw new SkeinError("payload_differs", message);
}

/** The file is opened only when somebody reads. */
async function* contentOf(path: string): AsyncGenerator<Uint8Array> {
  yield* createReadStream(path, { highWaterMark: blockBytes });
}

/** XFS and Btrfs let two files share their bytes until one of them is written to. */
function clone(file: string, path: string): Promise<boolean> {
  return copyFile(file, path, constants.COPYFILE_FICLONE_FORCE | constants.COPYFILE_EXCL).then(
    () => true,
    () => false,
  );
}
