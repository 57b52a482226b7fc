// Reads a blob's file and verifies every block, so that corruption on the disk does not spread (B12).

import type { FileHandle } from "node:fs/promises";
import { systemCode } from "../../lib/files/no-space.ts";
import { readAt } from "../../lib/files/positioned.ts";
import type { PayloadRange } from "../payload-store.ts";
import { blockEnd, blockStart, sumsBetween, sumsOf, withBuffer } from "./blocks.ts";

/** It stays readable if the blob is deleted meanwhile. */
export interface OpenBlob extends AsyncDisposable {
  readonly handle: FileHandle;
  readonly size: number;
  readonly sums: Buffer;
  /** Called when a block does not match its sum. Resolves when the owner has examined the file. */
  suspect(): Promise<unknown>;
}

/** Returns false at the first damaged block. The bytes are valid only until `take` resolves. */
export function readChecked(
  blob: OpenBlob,
  { start, end }: PayloadRange,
  take: (bytes: Buffer, position: number) => Promise<void>,
): Promise<boolean> {
  return withBuffer(async (buffer) => {
    const last = blockEnd(end, blob.size);
    for (let at = blockStart(start); at < end; at += buffer.length) {
      const wanted = buffer.subarray(0, last - at);
      const bytes = await unlessUnreadable(readAt(blob.handle, wanted, at));
      const sums = sumsBetween(blob.sums, at, at + wanted.length);
      if (!bytes || !sumsOf(bytes, at).equals(sums)) return false;
      const from = Math.max(start, at);
      await take(bytes.subarray(from - at, end - at), from);
    }
    return true;
  });
}

/** A bad sector is damage, and so is a checksum error of the file system. */
export function unlessUnreadable<T>(read: Promise<T>): Promise<T | undefined> {
  return read.catch((error: unknown) => {
    if (systemCode(error) === "EIO") return undefined;
    throw error;
  });
}
