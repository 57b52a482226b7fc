// Scales the default sizes of a master's history and logs down on a small disk, so that they cannot fill it.

import { statfs } from "node:fs/promises";
import { limits } from "../../protocol/limits.ts";

/** Returns 0 for a file system that does not report its size. */
export async function diskBytesOf(dir: string): Promise<number> {
  const { blocks, bsize } = await statfs(dir);
  return blocks * bsize;
}

export function defaultOnDisk(bytes: number, diskBytes: number): number {
  return diskBytes > 0 ? Math.min(bytes, Math.floor(diskBytes * limits.diskShareMax)) : bytes;
}
