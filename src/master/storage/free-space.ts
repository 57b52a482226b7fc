// Refuses a copy that would fill a master's disk, which would stop its archive and its journal.

import { statfs } from "node:fs/promises";
import { limits } from "../../protocol/limits.ts";
import { sizeText } from "../../text/format.ts";
import { StoreError } from "./store-error.ts";

export async function freeBytesIn(dir: string): Promise<number> {
  const { blocks, bavail, bsize } = await statfs(dir);
  // Some file systems do not report their size.
  return blocks === 0 ? Infinity : bavail * bsize;
}

/** Throws unless the folder's disk can take these bytes and still has its reserve. */
export async function checkRoom(
  dir: string,
  bytes: number,
  what = "the cluster checkpoint",
  reserveBytes: number = limits.diskReserveBytes,
): Promise<void> {
  const freeBytes = await freeBytesIn(dir);
  const needed = Math.ceil(bytes) + reserveBytes;
  if (needed <= freeBytes) return;
  throw new StoreError("full", {
    what: `The disk containing ${dir} is too small for ${what}`,
    why: `it needs ${sizeText(needed)}, but only ${sizeText(freeBytes)} is free`,
    todo: "Free up space there, or give this master a larger disk",
  });
}
