// Writes bytes at a position of an open file.

import type { FileHandle } from "node:fs/promises";

/** Writes all the bytes. On a disk that is nearly full, a write takes only a part and reports no error. */
export async function writeAt(handle: FileHandle, bytes: Buffer, position: number): Promise<void> {
  for (let at = 0; at < bytes.length;) {
    at += (await handle.write(bytes, at, bytes.length - at, position + at)).bytesWritten;
  }
}
