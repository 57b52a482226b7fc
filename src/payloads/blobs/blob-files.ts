// The layout of blobs on disk. It extends that of a master's payloads, so each can link the other's files.
//
//   <dir>/ab/abcdef….<size>     a blob, read-only
//   <dir>/sums/abcdef…          the sums of a large blob's blocks; they are computed again if they are missing
//   <dir>/incoming/…            temporary files; any found at startup were left by a crash
//   <dir>/damaged/…             the last file whose bytes did not match its name
//
// Every blob's file has the same modification time, called the stamp. Any write changes it, so a restarted worker and its
// neighbours can recognize an unmodified file without keeping a list of times (B12).

import type { Stats } from "node:fs";
import { mkdir, open, readdir, readFile, stat, unlink, writeFile } from "node:fs/promises";
import type { FileHandle } from "node:fs/promises";
import { dirname, join } from "node:path";
import { asError } from "../../lib/as-error.ts";
import { unlessMissing } from "../../lib/files/missing.ts";
import { isNoSpace } from "../../lib/files/no-space.ts";
import { readAt } from "../../lib/files/positioned.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { hashPattern } from "../../protocol/ids.ts";
import { bufferBytes, BlockHasher, sumsLength, withBuffer, type Measured } from "./blocks.ts";

export interface BlobId {
  readonly hash: string;
  readonly size: number;
}

export const stamp = new Date("2000-01-01T00:00:00Z");

export function isUntouched(stats: Stats, size: number): boolean {
  return stats.size === size && stats.mtimeMs === stamp.getTime();
}

export function blobFile(dir: string, { hash, size }: BlobId): string {
  if (!hashPattern.test(hash)) throw new TypeError("invalid blob hash");
  return join(dir, hash.slice(0, 2), `${hash}.${size}`);
}

/** Reads only names, so that a worker with many blobs starts quickly. Files are checked when they are used. */
export async function listBlobFiles(dir: string): Promise<BlobId[]> {
  const prefixes = (await namesIn(dir)).filter((name) => /^[0-9a-f]{2}$/.test(name));
  const lists = await Promise.all(prefixes.map((prefix) => blobsIn(dir, prefix)));
  return lists.flat();
}

/** Looks for an intact copy in folders that other processes own. */
export async function findBlobFile(
  dirs: readonly string[],
  hash: string,
): Promise<{ path: string; size: number } | undefined> {
  if (!hashPattern.test(hash)) return undefined;
  for (const dir of dirs) {
    try {
      const blob = (await blobsIn(dir, hash.slice(0, 2))).find((one) => one.hash === hash);
      if (!blob) continue;
      const found = { path: blobFile(dir, blob), size: blob.size };
      if (isUntouched(await stat(found.path), blob.size)) return found;
      await using handle = await open(found.path);
      if ((await measureFile(handle)).hash === hash) return found;
    } catch {
      // Its owner has just deleted it, or this process may not read it. Another folder may have it.
    }
  }
  return undefined;
}

export async function removeBlobFile(dir: string, blob: BlobId): Promise<void> {
  const file = blobFile(dir, blob);
  if (hasSumsFile(blob)) await unlessMissing(unlink(sumsFile(dir, blob)));
  await unlessMissing(unlink(file));
}

async function blobsIn(dir: string, prefix: string): Promise<BlobId[]> {
  return (await namesIn(join(dir, prefix))).flatMap((name) => {
    const [, hash, digits] = /^([0-9a-f]{64})\.(0|[1-9]\d{0,14})$/.exec(name) ?? [];
    return hash?.startsWith(prefix) ? [{ hash, size: Number(digits) }] : [];
  });
}

async function namesIn(folder: string): Promise<string[]> {
  return (await unlessMissing(readdir(folder))) ?? [];
}

/** Hashing a small blob again costs less than a second file. */
const hasSumsFile = ({ size }: BlobId): boolean => size > 4 * bufferBytes;
const sumsFile = (dir: string, { hash }: BlobId): string => join(dir, "sums", hash);

/** The sums may be wrong. Only a wrong hash proves that a blob is damaged. */
export async function loadSums(dir: string, blob: BlobId): Promise<Buffer | undefined> {
  if (!hasSumsFile(blob)) return undefined;
  const sums = await readFile(sumsFile(dir, blob)).catch(() => undefined);
  return sums?.length === sumsLength(blob.size) ? sums : undefined;
}

export async function saveSums(dir: string, blob: Measured): Promise<void> {
  if (!hasSumsFile(blob)) return;
  try {
    await mkdir(dirname(sumsFile(dir, blob)), { recursive: true });
    await writeFile(sumsFile(dir, blob), blob.sums);
  } catch {
    // The next reader computes them again.
  }
}

export function measureFile(handle: FileHandle): Promise<Measured> {
  return withBuffer(async (buffer) => {
    const measurer = new BlockHasher();
    for (let at = 0; ; at += buffer.length) {
      const bytes = await readAt(handle, buffer, at);
      measurer.add(bytes);
      if (bytes.length < buffer.length) return measurer.result();
    }
  });
}

/** Converts a file system error to a SkeinError, and throws it. */
export function throwDiskError(cause: unknown): never {
  if (cause instanceof SkeinError) throw cause;
  if (isNoSpace(cause)) throw new SkeinError("no_room", "The worker's disk is full.", { cause });
  throw new SkeinError("internal", `The worker's disk failed: ${asError(cause).message}`, {
    cause,
    hint: "Check the worker's disk and its log.",
  });
}
