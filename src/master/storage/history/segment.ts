// The file format of history segments: a sequence of records, plain while it grows and gzipped once sealed.
//
//     record   u32 length n, u32 CRC-32 of what follows, u64 index, u64 wall, n bytes (big-endian)
//     plain    <first>.plain
//     sealed   <first>-<last>-<wallMin>-<wallMax>.gz
//
// A sealed segment's name describes its contents, so opening a history reads only the plain segments.

import { open, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { crc32, gunzip, gzip } from "node:zlib";
import { asError } from "../../../lib/as-error.ts";
import { readAt } from "../../../lib/files/positioned.ts";
import { renameDurably, writeWhole } from "../../../lib/files/whole-file.ts";
import { readU64, writeU64 } from "../../../lib/uint64.ts";
import { StoreError } from "../store-error.ts";

export interface HistoryRecord {
  readonly index: number;
  readonly wall: number;
  /** The batch, as it was encoded. */
  readonly bytes: Uint8Array;
}

export interface Segment {
  readonly file: string;
  readonly sealed: boolean;
  readonly first: number;
  readonly last: number;
  readonly wallMin: number;
  readonly wallMax: number;
  /** The number of bytes written to the file so far. */
  readonly bytes: number;
}

type Span = Pick<Segment, "first" | "last" | "wallMin" | "wallMax">;

export const headerBytes = 24;
const zip = promisify(gzip);
const unzip = promisify(gunzip);
/** zlib's output buffer. It takes fewer event loop turns than the default of 16 KiB. */
const chunkSize = 512 * 1024;

export function recordHeader({ index, wall, bytes }: HistoryRecord): Buffer {
  const header = Buffer.allocUnsafe(headerBytes);
  header.writeUInt32BE(bytes.length, 0);
  writeU64(header, index, 8);
  writeU64(header, wall, 16);
  header.writeUInt32BE(crc32(bytes, crc32(header.subarray(8))), 4);
  return header;
}

export interface Scan {
  readonly records: HistoryRecord[];
  /** Where the last whole record ends. */
  readonly length: number;
}

/** Reads records up to the first one that is truncated, damaged or out of sequence. */
export function scanRecords(raw: Uint8Array): Scan {
  const bytes = Buffer.from(raw.buffer, raw.byteOffset, raw.byteLength);
  const records: HistoryRecord[] = [];
  let length = 0;
  while (length + headerBytes <= bytes.length) {
    const end = length + headerBytes + bytes.readUInt32BE(length);
    if (end > bytes.length) break;
    if (crc32(bytes.subarray(length + 8, end)) !== bytes.readUInt32BE(length + 4)) break;
    const index = readU64(bytes, length + 8);
    const before = records.at(-1);
    if (before && index !== before.index + 1) break;
    const wall = readU64(bytes, length + 16);
    records.push({ index, wall, bytes: raw.subarray(length + headerBytes, end) });
    length = end;
  }
  return { records, length };
}

/** The index and time range of these records. Undefined if there are none. */
export function spanOf(records: readonly HistoryRecord[]): Span | undefined {
  const [first] = records;
  const last = records.at(-1);
  if (!first || !last) return undefined;
  let wallMin = first.wall;
  let wallMax = first.wall;
  for (const { wall } of records) {
    wallMin = Math.min(wallMin, wall);
    wallMax = Math.max(wallMax, wall);
  }
  return { first: first.index, last: last.index, wallMin, wallMax };
}

const plainPattern = /^(\d{16})\.plain$/;
const sealedPattern = /^(\d{16})-(\d{16})-(\d{1,16})-(\d{1,16})\.gz$/;

export function plainName(first: number): string {
  return `${padded(first)}.plain`;
}

export function isPlainName(name: string): boolean {
  return plainPattern.test(name);
}

export async function sealedFromName(dir: string, name: string): Promise<Segment | undefined> {
  const span = sealedSpan(name);
  const file = join(dir, name);
  return span && { file, sealed: true, ...span, bytes: (await stat(file)).size };
}

/** What the name of a sealed segment says. Undefined for all other names. */
export function sealedSpan(name: string): Span | undefined {
  const [, first, last, wallMin, wallMax] = sealedPattern.exec(name) ?? [];
  if (wallMax === undefined) return undefined;
  return {
    first: Number(first),
    last: Number(last),
    wallMin: Number(wallMin),
    wallMax: Number(wallMax),
  };
}

/** Compresses a plain segment, and deletes it once the sealed copy is durable. */
export async function seal(dir: string, plain: Segment): Promise<Segment> {
  const file = join(dir, sealedName(plain));
  await writeWhole(file, zipInSlices(plain));
  const { size } = await stat(file);
  await rm(plain.file, { force: true });
  return { ...plain, file, sealed: true, bytes: size };
}

/** Writes consecutive records as a sealed segment. Returns undefined if there are none. */
export async function writeSealed(
  dir: string,
  records: readonly HistoryRecord[],
): Promise<Segment | undefined> {
  const span = spanOf(records);
  if (!span) return undefined;
  const file = join(dir, sealedName(span));
  const raw = Buffer.concat(records.flatMap((each) => [recordHeader(each), each.bytes]));
  const packed = await zip(raw, { level: 1, chunkSize });
  await writeWhole(file, packed);
  return { file, sealed: true, ...span, bytes: packed.length };
}

/** Turns ranges of a segment from elsewhere into sealed segments in `dir`. This may move its file. */
export async function* takeRanges(
  dir: string,
  source: Segment,
  ranges: readonly Pick<Span, "first" | "last">[],
): AsyncIterable<Segment> {
  // A new master lacks entire segments, and has no CPU to spare for compressing them again.
  if (source.sealed && ranges[0]?.first === source.first && ranges[0].last === source.last) {
    const { first, last, wallMin, wallMax, bytes } = source;
    const file = join(dir, sealedName(source));
    await renameDurably(source.file, file);
    yield { file, sealed: true, first, last, wallMin, wallMax, bytes };
    return;
  }
  const records = await readSegment(source);
  for (const { first, last } of ranges) {
    const part = records.filter(({ index }) => first <= index && index <= last);
    const sealed = await writeSealed(dir, part);
    if (sealed) yield sealed;
  }
}

function sealedName({ first, last, wallMin, wallMax }: Span): string {
  return `${padded(first)}-${padded(last)}-${wallMin}-${wallMax}.gz`;
}

/**
 * Yields one gzip member for each slice, which gunzip reads as a single file. Buffers for a whole segment would
 * live long enough to stay until a full garbage collection.
 */
export async function* zipInSlices(
  { file, bytes }: Pick<Segment, "file" | "bytes">,
  sliceBytes = chunkSize,
): AsyncIterable<Uint8Array> {
  await using handle = await open(file, "r");
  const slice = Buffer.allocUnsafeSlow(sliceBytes);
  for (let at = 0; at < bytes;) {
    const { bytesRead } = await handle.read(slice, 0, Math.min(sliceBytes, bytes - at), at);
    if (bytesRead === 0) return;
    yield await zip(slice.subarray(0, bytesRead), { level: 1, chunkSize: sliceBytes });
    at += bytesRead;
  }
}

/** Throws StoreError if the segment is damaged. File system errors, including ENOENT, pass through. */
export async function readSegment(segment: Segment): Promise<HistoryRecord[]> {
  const raw = segment.sealed ? await readSealed(segment) : await readPlain(segment);
  const { records, length } = scanRecords(raw);
  if (length === raw.length && records.at(-1)?.index === segment.last) return records;
  throw damaged(segment, `its last complete record is ${records.at(-1)?.index ?? "none"}`);
}

async function readSealed(segment: Segment): Promise<Buffer> {
  const handle = await open(segment.file, "r");
  let packed: Buffer;
  try {
    packed = await handle.readFile();
  } finally {
    await handle.close();
  }
  try {
    return await unzip(packed, { chunkSize });
  } catch (cause) {
    throw damaged(segment, asError(cause).message, cause);
  }
}

async function readPlain({ file, bytes }: Segment): Promise<Buffer> {
  const handle = await open(file, "r");
  try {
    return await readAt(handle, Buffer.allocUnsafeSlow(bytes), 0);
  } finally {
    await handle.close();
  }
}

function damaged({ file }: Segment, why: string, cause?: unknown): StoreError {
  return new StoreError("corrupt", {
    what: `The history segment ${file} is corrupt`,
    why,
    todo: "Check the disk; copy this segment from another master, or remove it",
    cause,
  });
}

export function padded(index: number): string {
  return String(index).padStart(16, "0");
}
