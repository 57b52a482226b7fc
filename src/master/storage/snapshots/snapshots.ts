// Writes, reads and prunes snapshot files. Each holds the state at one index as opaque bytes.
//
//     magic   8 bytes "SKEINSN1"
//     u32     length of the header (big-endian)
//     header  JSON: journalId, index, term, time, wall, digest
//     bytes   the state
//     hash    32 bytes: SHA-256 of everything before it
//
// The hash comes last, so a snapshot can be streamed to disk and a truncated file never verifies.
//
// - A file gets its final name only once it is complete and fsynced. Its folder is then fsynced too.
// - `openSnapshot` only returns verified data. The newest snapshot that verifies is the one to use.
// - Damaged files are reported and do not count toward the two snapshots that are kept.

import { createHash, randomUUID } from "node:crypto";
import { appendFileSync, closeSync, createReadStream, openSync, readSync } from "node:fs";
import { mkdir, open, readdir, rm, stat, type FileHandle } from "node:fs/promises";
import { basename, join } from "node:path";
import { createGunzip } from "node:zlib";
import { pipeline } from "node:stream/promises";
import { readAt } from "../../../lib/files/positioned.ts";
import { renameDurably } from "../../../lib/files/whole-file.ts";
import { diskError, StoreError } from "../store-error.ts";
import type { RecentSnapshot } from "../history/kept-snapshots.ts";
import type { RangeSource } from "../spill/kept-ranges.ts";
import { noteVerified, wasVerified } from "./verified-files.ts";

export interface SnapshotHeader {
  readonly journalId: string;
  /** The state holds all batches up to this one. */
  readonly index: number;
  readonly term: number;
  readonly time: number;
  readonly wall: number;
  /** The digest of the state. */
  readonly digest: string;
}

export interface SnapshotContent extends SnapshotHeader {
  /** The encoded state, whole or as a stream of chunks. */
  readonly bytes: Uint8Array | Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
}

export interface SnapshotFile {
  readonly file: string;
  readonly index: number;
  readonly size: number;
}

/** A verified file. It stays readable even if it is pruned meanwhile. */
export interface OpenSnapshot extends SnapshotHeader, AsyncDisposable {
  /** The size of the encoded state. */
  readonly size: number;
  /** Reads the encoded state. Each chunk is overwritten by the next. */
  chunks(): IterableIterator<Uint8Array>;
  /** Gives access to ranges of the encoded state. The file stays open until the result is closed too. */
  share(): RangeSource;
}

export interface Usable<Read> {
  readonly found: { readonly file: SnapshotFile; readonly snapshot: Read } | undefined;
  /** The reasons why newer snapshots cannot be used. */
  readonly problems: readonly StoreError[];
}

const magic = Buffer.from("SKEINSN1");
const hashBytes = 32;
const headerBytesMax = 64 * 1024;
const prefixBytesMax = magic.length + 4 + headerBytesMax;
const chunkBytes = 64 * 1024;
const sliceBytes = 1024 * 1024;
const namePattern = /^snapshot-(\d{16})\.skein$/;
const keepDefault = 2;
const wrongHash = "its hash does not match its contents";

export interface WriteOptions {
  /** How many snapshots are kept. The default is two. */
  readonly keep?: number;
  /** May reject the complete file, before it gets its name and displaces an older one. */
  readonly check?: (file: string) => Promise<void>;
}

/** Resolves once the snapshot is durable. */
export async function writeSnapshot(
  dir: string,
  content: SnapshotContent,
  { keep = keepDefault, check }: WriteOptions = {},
): Promise<SnapshotFile> {
  const name = snapshotName(content.index);
  const unfinished = join(dir, `${name}.${process.pid}.unfinished`);
  try {
    await mkdir(dir, { recursive: true });
    const handle = await open(unfinished, "w");
    const size = await writeAll(handle, content);
    await check?.(unfinished);
    const file = join(dir, name);
    await renameDurably(unfinished, file);
    await pruneSnapshots(dir, keep);
    return { file, index: content.index, size };
  } catch (cause) {
    // Best effort: `removeLeftovers` gets another chance at the next start.
    await rm(unfinished, { force: true }).catch(() => {});
    throw diskError(cause, `Snapshot ${content.index} cannot be written to ${dir}`);
  }
}

async function writeAll(
  handle: FileHandle,
  { bytes, ...header }: SnapshotContent,
): Promise<number> {
  try {
    return await writeParts(handle, prefixOf(header), bytes);
  } finally {
    await handle.close();
  }
}

async function writeParts(
  handle: FileHandle,
  prefix: Uint8Array,
  bytes: SnapshotContent["bytes"],
): Promise<number> {
  const hasher = createHash("sha256");
  let size = 0;
  const put = async (chunk: Uint8Array) => {
    hasher.update(chunk);
    size += chunk.length;
    await handle.appendFile(chunk);
  };
  await put(prefix);
  for await (const chunk of bytes instanceof Uint8Array ? [bytes] : bytes) {
    for (let at = 0; at < chunk.length; at += sliceBytes) {
      await put(chunk.subarray(at, at + sliceBytes));
    }
  }
  await handle.appendFile(hasher.digest());
  await handle.sync();
  return size + hashBytes;
}

/** Writes a temporary snapshot without yielding, for a state that would otherwise change meanwhile. */
export function writeSnapshotSync(
  file: string,
  header: SnapshotHeader,
  chunks: Iterable<Uint8Array>,
): void {
  const fd = openSync(file, "w");
  try {
    const hasher = createHash("sha256");
    for (const part of [[prefixOf(header)], chunks]) {
      for (const chunk of part) {
        hasher.update(chunk);
        appendFileSync(fd, chunk);
      }
    }
    appendFileSync(fd, hasher.digest());
  } finally {
    closeSync(fd);
  }
}

function prefixOf(header: SnapshotHeader): Uint8Array {
  const { journalId, index, term, time, wall, digest } = header;
  const json = Buffer.from(JSON.stringify({ journalId, index, term, time, wall, digest }));
  const prefix = Buffer.alloc(magic.length + 4);
  magic.copy(prefix);
  prefix.writeUInt32BE(json.length, magic.length);
  return Buffer.concat([prefix, json]);
}

/** Verifies a snapshot. Throws StoreError: corrupt, version, gone, or failed. */
export async function checkSnapshot(file: string): Promise<SnapshotHeader> {
  await using handle = await openFile(file);
  return (await verify(handle, file)).header;
}

/** Verifies a snapshot like `checkSnapshot`, and keeps it open so that it can be read in chunks. */
export async function openSnapshot(file: string): Promise<OpenSnapshot> {
  return opened(await openFile(file), file);
}

/** Opens a compressed snapshot. Its plain copy in `dir` has no name, so that a killed process leaves nothing. */
export async function openZipped(
  file: string,
  dir: string,
  signal?: AbortSignal,
): Promise<OpenSnapshot> {
  const plain = join(dir, `scratch-${randomUUID()}`);
  const handle = await open(plain, "wx+", 0o600);
  try {
    await rm(plain);
    const write = async (chunks: AsyncIterable<Uint8Array>) => {
      for await (const chunk of chunks) await handle.appendFile(chunk);
    };
    await pipeline(createReadStream(file), createGunzip({ chunkSize: sliceBytes }), write, {
      signal,
    });
  } catch (error) {
    await handle.close();
    throw error;
  }
  return opened(handle, file);
}

async function opened(handle: FileHandle, file: string): Promise<OpenSnapshot> {
  const { header, start, end } = await verify(handle, file).catch(async (error: unknown) => {
    await handle.close();
    throw error;
  });
  const size = end - start;
  let users = 1;
  const release = async () => (--users === 0 ? handle.close() : undefined);
  const share = (): RangeSource => {
    users++;
    const read = (offset: number, length: number) => rangeOf(handle, file, start + offset, length);
    // A file that was only read loses nothing if closing it fails.
    return { size, read, close: () => void release().catch(() => {}) };
  };
  const chunks = () => chunksOf(handle, start, end);
  return { ...header, size, chunks, share, [Symbol.asyncDispose]: release };
}

function* chunksOf({ fd }: FileHandle, start: number, end: number): Generator<Uint8Array> {
  const chunk = Buffer.allocUnsafeSlow(chunkBytes);
  for (let at = start; at < end;) {
    const bytesRead = readSync(fd, chunk, 0, Math.min(chunkBytes, end - at), at);
    if (bytesRead === 0) return; // The file was truncated, so decoding will fail.
    at += bytesRead;
    yield chunk.subarray(0, bytesRead);
  }
}

function rangeOf({ fd }: FileHandle, file: string, start: number, length: number): Uint8Array {
  const range = new Uint8Array(length);
  if (readSync(fd, range, 0, length, start) < length) throw corrupt(file, "it was truncated");
  return range;
}

function openFile(file: string): Promise<FileHandle> {
  return open(file, "r").catch((cause: unknown) => {
    throw openError(cause, file);
  });
}

/** Returns the header, and the range of the file that holds the state. */
async function verify(handle: FileHandle, file: string) {
  try {
    const stats = await handle.stat();
    const { size } = stats;
    if (size < magic.length + 4 + hashBytes) throw corrupt(file, `it has only ${size} bytes`);
    const end = size - hashBytes;
    const prefix = await readAt(handle, Buffer.alloc(Math.min(end, prefixBytesMax)), 0);
    if (!prefix.subarray(0, magic.length).equals(magic)) throw unknownKind(file, prefix);
    if (!wasVerified(stats)) {
      const recorded = await readAt(handle, Buffer.alloc(hashBytes), end);
      if (!recorded.equals(await hashOf(handle, end))) throw corrupt(file, wrongHash);
      noteVerified(stats);
    }
    return { ...parse(file, prefix), end };
  } catch (cause) {
    throw diskError(cause, `Snapshot ${basename(file)} cannot be read`);
  }
}

/** Slices keep the event loop from being blocked. */
async function hashOf(handle: FileHandle, length: number): Promise<Buffer> {
  const hasher = createHash("sha256");
  const slice = Buffer.allocUnsafeSlow(Math.min(sliceBytes, length));
  for (let at = 0; at < length;) {
    const { bytesRead } = await handle.read(slice, 0, Math.min(slice.length, length - at), at);
    if (bytesRead === 0) break; // The file was truncated, so the hash check will fail.
    hasher.update(slice.subarray(0, bytesRead));
    at += bytesRead;
  }
  return hasher.digest();
}

function parse(file: string, prefix: Buffer): { header: SnapshotHeader; start: number } {
  const length = prefix.readUInt32BE(magic.length);
  const from = magic.length + 4;
  if (length > headerBytesMax || from + length > prefix.length) {
    throw corrupt(file, `its header claims ${length} bytes`);
  }
  // Verified by the hash: it is what `prefixOf` wrote.
  const header = JSON.parse(prefix.toString("utf8", from, from + length)) as SnapshotHeader;
  return { header, start: from + length };
}

/** Lists snapshots newest first, without verifying them. A missing folder counts as empty. */
export async function listSnapshots(dir: string): Promise<SnapshotFile[]> {
  const files: SnapshotFile[] = [];
  for (const name of await namesIn(dir)) {
    const index = Number(namePattern.exec(name)?.[1] ?? 0);
    if (index === 0) continue;
    const file = join(dir, name);
    const size = await stat(file).then(
      (found) => found.size,
      () => undefined, // pruned a moment ago
    );
    if (size !== undefined) files.push({ file, index, size });
  }
  return files.sort((a, b) => b.index - a.index);
}

/** Lists this journal's snapshots newest first, by their headers alone. Unreadable ones are left out. */
export async function recentSnapshots(dir: string, journalId: string): Promise<RecentSnapshot[]> {
  const recent: RecentSnapshot[] = [];
  for (const found of await listSnapshots(dir)) {
    const header = await peekHeader(found.file).catch(() => undefined);
    if (header?.journalId !== journalId || !Number.isSafeInteger(header.wall)) continue;
    recent.push({ ...found, wall: header.wall, isSound: () => isSound(found.file) });
  }
  return recent;
}

async function peekHeader(file: string): Promise<SnapshotHeader> {
  await using handle = await open(file, "r");
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(4_096), 0, 4_096, 0);
  return parse(file, buffer.subarray(0, bytesRead)).header;
}

export interface SnapshotFilter {
  readonly journalId?: string;
  readonly indexMax?: number;
}

/** Opens this journal's newest snapshot up to `indexMax` that verifies. The caller must dispose of it. */
export function openLatest(dir: string, wanted: SnapshotFilter): Promise<Usable<OpenSnapshot>> {
  return latest(dir, wanted, openSnapshot);
}

/** Finds the file that `openLatest` would open. */
export async function latestUsableFile(
  dir: string,
  wanted: SnapshotFilter,
): Promise<SnapshotFile | undefined> {
  return (await latest(dir, wanted, checkSnapshot)).found?.file;
}

async function latest<Read extends SnapshotHeader & Partial<AsyncDisposable>>(
  dir: string,
  { journalId, indexMax = Infinity }: SnapshotFilter,
  read: (file: string) => Promise<Read>,
): Promise<Usable<Read>> {
  const problems: StoreError[] = [];
  for (const file of await listSnapshots(dir)) {
    if (file.index > indexMax) continue;
    let snapshot: Read | undefined;
    try {
      snapshot = await read(file.file);
      checkHeader(file, snapshot, journalId);
      return { found: { file, snapshot }, problems };
    } catch (cause) {
      await snapshot?.[Symbol.asyncDispose]?.();
      problems.push(diskError(cause, `Snapshot ${file.index} cannot be used`));
    }
  }
  return { found: undefined, problems };
}

function checkHeader(file: SnapshotFile, snapshot: SnapshotHeader, journalId?: string): void {
  if (snapshot.index !== file.index) {
    throw corrupt(file.file, `it has index ${snapshot.index}`);
  }
  if (journalId === undefined || snapshot.journalId === journalId) return;
  throw new StoreError("foreign", {
    what: `Snapshot ${basename(file.file)} was ignored`,
    why: `it belongs to journal ${snapshot.journalId}, not to ${journalId}`,
    todo: "Give this master its own data directory",
  });
}

/**
 * Removes what a crash during `writeSnapshot` has left, because the next snapshot may be a day away. Call it before
 * anything writes to the folder.
 */
export async function removeLeftovers(dir: string): Promise<void> {
  for (const name of await namesIn(dir)) {
    if (name.endsWith(".unfinished")) await rm(join(dir, name), { force: true });
  }
  // Pruning hashes the files that it keeps, which would slow down every start.
  if ((await listSnapshots(dir)).length > keepDefault) await pruneSnapshots(dir, keepDefault);
}

/** Removes snapshots older than the newest `keep` intact ones. */
async function pruneSnapshots(dir: string, keep: number): Promise<void> {
  let kept = 0;
  for (const { file } of await listSnapshots(dir)) {
    if (kept < keep) kept += (await isSound(file)) ? 1 : 0;
    else await rm(file, { force: true });
  }
}

async function isSound(file: string): Promise<boolean> {
  return checkSnapshot(file).then(
    () => true,
    () => false,
  );
}

export function snapshotName(index: number): string {
  return `snapshot-${String(index).padStart(16, "0")}.skein`;
}

async function namesIn(dir: string): Promise<string[]> {
  try {
    return await readdir(dir);
  } catch (cause) {
    if (cause instanceof Error && "code" in cause && cause.code === "ENOENT") return [];
    throw diskError(cause, `The snapshots in ${dir} cannot be listed`);
  }
}

function corrupt(file: string, why: string): StoreError {
  return new StoreError("corrupt", {
    what: `Snapshot ${basename(file)} is corrupt`,
    why,
    todo: "Check the disk; the state can be recovered from an older snapshot and the journal, or from another master",
  });
}

function unknownKind(file: string, all: Buffer): StoreError {
  const start = all.toString("latin1", 0, magic.length);
  if (!/^SKEINSN\d$/.test(start)) return corrupt(file, "it has no snapshot header");
  return new StoreError("version", {
    what: `Snapshot ${basename(file)} cannot be read`,
    why: `its format ${start} is not ${magic.toString()}`,
    todo: "Run the version of Skein that wrote it, or a newer one",
  });
}

function openError(cause: unknown, file: string): StoreError {
  const missing = cause instanceof Error && "code" in cause && cause.code === "ENOENT";
  if (!missing) return diskError(cause, `Snapshot ${basename(file)} cannot be read`);
  return new StoreError("gone", {
    what: `Snapshot ${basename(file)} was not found`,
    why: "it was pruned, or never copied to this master",
    todo: "Use a newer one",
    cause,
  });
}
