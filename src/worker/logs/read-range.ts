// Reads from the files of logs, which retention may remove at any moment.

import { open, type FileHandle } from "node:fs/promises";

export async function openIfThere(file: string): Promise<FileHandle | undefined> {
  try {
    return await open(file, "r");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** Returns fewer bytes at the end of the file, and undefined if there is no such file. */
export async function readRange(
  file: string,
  from: number,
  bytesMax: number,
): Promise<Buffer | undefined> {
  await using handle = await openIfThere(file);
  if (!handle) return undefined;
  const buffer = Buffer.allocUnsafeSlow(bytesMax);
  const { bytesRead } = await handle.read(buffer, 0, bytesMax, from);
  return buffer.subarray(0, bytesRead);
}
