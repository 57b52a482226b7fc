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
// - `readSnapshot` only returns verified data. The newest snapshot that verifies is the one to use.
// - Damaged files are reported and do not count toward the two snapshots that are kept.

import { createHash } from "node:crypto";
import { readSync } from "node:fs";
import { mkdir, open, readdir, rm, stat, type FileHandle } from "node:fs/promises";
import { basename, join } from "node:path";
import { renameDurably } from "../../../lib/files/whole-file.ts";
import { diskError, StoreError } from "../store-error.ts";
import type { RecentSnapshot } from "../history/kept-snapshots.ts";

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

export interface SnapshotDraft extends SnapshotHeader {
  /** The encoded state, whole or as a stream of chunks. */
  readonly bytes: Uint8Array | Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
}

export interface SnapshotFile {
  readonly file: string;
  readonly index: number;
  readonly size: number;
}

export interface WrittenSnapshot extends SnapshotFile {
  /** The SHA-256 of the file without its last 32 bytes, in hex. */
  readonly hash: string;
}

export interface Snapshot extends SnapshotHeader {
  readonly bytes: Uint8Array;
  readonly hash: string;
}

/** A verified file. It stays readable even if it is pruned meanwhile. */
export interface OpenSnapshot extends SnapshotHeader, AsyncDisposable {
  /** The size of the encoded state. */
  readonly size: number;
  /** Reads the encoded state. Each chunk is overwritten by the next. */
  chunks(): Iterator<Uint8Array>;
  /** Reads a range of the encoded state into a new buffer. */
  read(offset: number, length: number): Uint8Array;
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

/** Resolves once the snapshot is durable. Keeps the newest `keep` snapshots, two by default. */
export async function writeSnapshot(
  dir: string,
  draft: SnapshotDraft,
  { keep = keepDefault }: { keep?: number } = {},
): Promise<WrittenSnapshot> {
  const name = snapshotName(draft.index);
  const unfinished = join(dir, `${name}.${process.pid}.unfinished`);
  try {
    await mkdir(dir, { recursive: true });
    const handle = await open(unfinished, "w");
    const written = await writeAll(handle, draft);
    const file = join(dir, name);
    await renameDurably(unfinished, file);
    await pruneSnapshots(dir, keep);
    return { file, index: draft.index, ...written };
  } catch (cause) {
    // Best effort: `removeLeftovers` gets another chance at the next start.
    await rm(unfinished, { force: true }).catch(() => {});
    throw diskError(cause, `Snapshot ${draft.index} cannot be written to ${dir}`);
  }
}

async function writeAll(
  handle: FileHandle,
  { bytes, ...header }: SnapshotDraft,
): Promise<{ hash: string; size: number }> {
  try {
    return await writeParts(handle, prefixOf(header), bytes);
  } finally {
    await handle.close();
  }
}

async function writeParts(
  handle: FileHandle,
  prefix: Uint8Array,
  bytes: SnapshotDraft["bytes"],
): Promise<{ hash: string; size: number }> {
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
  const hash = hasher.digest();
  await handle.appendFile(hash);
  await handle.sync();
  return { hash: hash.toString("hex"), size: size + hashBytes };
}

function prefixOf(header: SnapshotHeader): Uint8Array {
  const { journalId, index, term, time, wall, digest } = header;
  const json = Buffer.from(JSON.stringify({ journalId, index, term, time, wall, digest }));
  const prefix = Buffer.alloc(magic.length + 4);
  magic.copy(prefix);
  prefix.writeUInt32BE(json.length, magic.length);
  return Buffer.concat([prefix, json]);
}

/** Reads and verifies a snapshot. Throws StoreError: corrupt, version, gone, or failed. */
export function readSnapshot(file: string): Promise<Snapshot> {
  return verify(file, Infinity);
}

/** Verifies the bytes of a snapshot file that are in memory already. `file` names it in errors. */
export function parseSnapshot(file: string, all: Buffer): Snapshot {
  if (!all.subarray(0, magic.length).equals(magic)) throw unknownKind(file, all);
  const hashed = all.subarray(0, -hashBytes);
  const hash = createHash("sha256").update(hashed).digest();
  if (!hash.equals(all.subarray(-hashBytes))) throw corrupt(file, wrongHash);
  return { ...parse(file, hashed), hash: hash.toString("hex") };
}

/** Verifies a snapshot like `readSnapshot`, without holding the state in memory. */
export function checkSnapshot(file: string): Promise<SnapshotHeader> {
  return verify(file, prefixBytesMax);
}

/** Verifies a snapshot like `readSnapshot`, and keeps it open so that it can be read in chunks. */
export async function openSnapshot(file: string): Promise<OpenSnapshot> {
  const handle = await openFile(file);
  try {
    const { bytes, ...header } = await verifyOpen(handle, file, prefixBytesMax);
    const end = (await handle.stat()).size - hashBytes;
    const chunks = () => chunksOf(handle, bytes.byteOffset, end);
    const size = end - bytes.byteOffset;
    const start = bytes.byteOffset;
    const read = (offset: number, length: number) => rangeOf(handle, file, start + offset, length);
    return { ...header, size, chunks, read, [Symbol.asyncDispose]: () => handle.close() };
  } catch (error) {
    await handle.close();
    throw error;
  }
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
  const range = Buffer.allocUnsafeSlow(length);
  if (readSync(fd, range, 0, length, start) < length) throw corrupt(file, "it was truncated");
  return range;
}

async function verify(file: string, keptMax: number): Promise<Snapshot> {
  await using handle = await openFile(file);
  return await verifyOpen(handle, file, keptMax);
}

function openFile(file: string): Promise<FileHandle> {
  return open(file, "r").catch((cause: unknown) => {
    throw openTrouble(cause, file);
  });
}

/** Hashes the whole file, and parses its first `keptMax` bytes. */
async function verifyOpen(handle: FileHandle, file: string, keptMax: number): Promise<Snapshot> {
  try {
    const { size } = await handle.stat();
    if (size < magic.length + 4 + hashBytes) throw corrupt(file, `it has only ${size} bytes`);
    const hashed = size - hashBytes;
    const keptBytes = Math.min(hashed, keptMax);
    const kept = Buffer.allocUnsafeSlow(roomFor(keptBytes)).subarray(0, keptBytes);
    const hash = await readAndHash(handle, hashed, kept);
    const recorded = await handle.read(Buffer.alloc(hashBytes), 0, hashBytes, hashed);
    if (!kept.subarray(0, magic.length).equals(magic)) throw unknownKind(file, kept);
    if (!hash.equals(recorded.buffer)) throw corrupt(file, wrongHash);
    return { ...parse(file, kept), hash: hash.toString("hex") };
  } catch (cause) {
    throw diskError(cause, `Snapshot ${basename(file)} cannot be read`);
  }
}

/**
 * The size to allocate for a snapshot's bytes. glibc returns a freed block of 32 MiB or more to the system,
 * but tends to keep smaller ones. The pages that are never written take no memory.
 */
export function roomFor(bytes: number): number {
  return bytes <= sliceBytes ? bytes : bytes + 32 * 1024 * 1024;
}

/** Hashes `length` bytes and leaves the first in `kept`. Slices keep the event loop from being blocked. */
async function readAndHash(handle: FileHandle, length: number, kept: Buffer): Promise<Buffer> {
  const hasher = createHash("sha256");
  const scratch = Buffer.allocUnsafeSlow(Math.min(sliceBytes, length - kept.length));
  for (let at = 0; at < length;) {
    const slice = at < kept.length ? kept.subarray(at, at + sliceBytes) : scratch;
    const { bytesRead } = await handle.read(slice, 0, Math.min(slice.length, length - at), at);
    if (bytesRead === 0) break; // The file was truncated, so the hash check will fail.
    hasher.update(slice.subarray(0, bytesRead));
    at += bytesRead;
  }
  return hasher.digest();
}

function parse(file: string, all: Buffer): SnapshotHeader & { bytes: Uint8Array } {
  const length = all.readUInt32BE(magic.length);
  const start = magic.length + 4;
  if (length > headerBytesMax || start + length > all.length) {
    throw corrupt(file, `its header claims ${length} bytes`);
  }
  // Verified by the hash: it is what `prefixOf` wrote.
  const header = JSON.parse(all.toString("utf8", start, start + length)) as SnapshotHeader;
  return { ...header, bytes: all.subarray(start + length) };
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
  return parse(file, buffer.subarray(0, bytesRead));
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

function openTrouble(cause: unknown, file: string): StoreError {
  const missing = cause instanceof Error && "code" in cause && cause.code === "ENOENT";
  if (!missing) return diskError(cause, `Snapshot ${basename(file)} cannot be read`);
  return new StoreError("gone", {
    what: `Snapshot ${basename(file)} was not found`,
    why: "it was pruned, or never copied to this master",
    todo: "Use a newer one",
    cause,
  });
}
