// Identifies the version of a local file: cheaply by its size and times, and exactly by its content.

import { hash } from "node:crypto";
import { type BigIntStats, closeSync, openSync, readFileSync, readSync, statSync } from "node:fs";
import { hostname } from "node:os";

/** A file can change twice within one tick of its file system's clock, which may take this long. */
const tickMs = 2_000;
const rememberedMax = 1_000;
const remembered = new Map<string, string>();

/** Returns undefined for anything that cannot be examined, which includes most words of a command. */
export function statsOf(path: string): BigIntStats | undefined {
  try {
    return statSync(path, { bigint: true, throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

export function fileStats(path: string): BigIntStats | undefined {
  const stats = statsOf(path);
  return stats?.isFile() ? stats : undefined;
}

/**
 * Includes the ctime, which no program can set back. The inode number is omitted, because it differs between the
 * clients of some shared disks.
 */
export function stampOf({ size, mtimeNs, ctimeNs }: BigIntStats): string {
  return short(`${size} ${mtimeNs} ${ctimeNs}`);
}

/** Returns undefined if the file is larger than `bytesMax` or unreadable. */
export function contentHash(
  path: string,
  stats: BigIntStats,
  bytesMax: number,
): string | undefined {
  if (stats.size > bytesMax) return undefined;
  const version = `${stampOf(stats)} ${stats.ino} ${path}`;
  const known = remembered.get(version);
  if (known !== undefined) return known;
  try {
    const isSettled = Date.now() - Number(stats.ctimeMs) > tickMs;
    const content = short(readFileSync(path));
    if (remembered.size >= rememberedMax) remembered.clear();
    if (isSettled) remembered.set(version, content);
    return content;
  } catch {
    return undefined;
  }
}

/** Returns "" for anything but a readable file. Opening a named pipe would block. */
export function firstBytes(path: string, length: number): string {
  if (!fileStats(path)) return "";
  let file: number | undefined;
  try {
    file = openSync(path, "r");
    const bytes = Buffer.alloc(length);
    return bytes.toString("latin1", 0, readSync(file, bytes));
  } catch {
    return "";
  } finally {
    if (file !== undefined) closeSync(file);
  }
}

export function hostId(): string {
  return short(hostname()).slice(0, 6);
}

function short(data: string | Uint8Array): string {
  return hash("sha256", data, "base64url").slice(0, 16);
}
