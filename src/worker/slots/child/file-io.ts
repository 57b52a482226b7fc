// Reads and writes stored files inside a slot. The bytes pass through the disk, never through the pipe.

import { randomUUID } from "node:crypto";
import { constants } from "node:fs";
import { copyFile, mkdir, open, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { openSource, refOf, sourceChanged } from "../../../files/source.ts";
import type { PutSource, Source, SourceOptions } from "../../../files/source.ts";
import type { FileRef } from "../../../protocol/data/values.ts";
import type { Answers, Question } from "../common/file-questions.ts";
import { whenRoom } from "./disk-room.ts";

export interface Asker {
  ask<Q extends Question>(question: Q): Promise<Answers[Q["kind"]]>;
  /** Lets the worker remove the path that a `need` gave. */
  doneWith(path: string): void;
}

const chunkBytes = 256 * 1_024;

export async function* readStored(
  asker: Asker,
  file: FileRef,
  from: number,
  to: number,
): AsyncGenerator<Uint8Array> {
  const { path, offset } = await asker.ask({ kind: "need", file, from, to });
  await using handle = await open(path).finally(() => asker.doneWith(path));
  for (let at = from; at < to;) {
    const chunk = Buffer.allocUnsafeSlow(Math.min(chunkBytes, to - at));
    const { bytesRead } = await handle.read(chunk, 0, chunk.length, at - offset);
    if (bytesRead === 0)
      throw new Error(`${file.name} is truncated at ${at} of ${file.size} bytes`);
    at += bytesRead;
    yield chunk.subarray(0, bytesRead);
  }
}

/** The worker gets a copy, because the task may keep writing to its file. */
export async function putSource(
  asker: Asker,
  slotFolder: string,
  given: PutSource,
  options: SourceOptions = {},
): Promise<FileRef> {
  const temp = `put-${randomUUID()}`;
  const path = join(slotFolder, temp);
  // The source may be the slot's folder itself.
  const without = [...(options.without ?? []), temp];
  const source = await openSource(given, { ...options, without });
  try {
    await whenRoom(asker, 0, () => mkdir(slotFolder, { recursive: true }));
    await writeCopy(asker, source, path);
    return refOf(source, await asker.ask({ kind: "put", path }));
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  }
}

/** The kernel copies a large file, which costs nothing on a file system that shares blocks. */
async function writeCopy(asker: Asker, source: Source, path: string): Promise<void> {
  const { file, size = 0 } = source;
  if (file === undefined || size <= chunkBytes) return writeChunks(asker, source, path);
  const before = await stat(file);
  await whenRoom(asker, size, () => copyFile(file, path, constants.COPYFILE_FICLONE));
  const after = await stat(file);
  if (after.size !== size || after.mtimeMs !== before.mtimeMs) throw sourceChanged(source.name);
}

/** A stream can be read only once, so a write that found no space resumes where it stopped. */
async function writeChunks(asker: Asker, source: Source, path: string): Promise<void> {
  await using handle = await whenRoom(asker, 0, () => open(path, "w"));
  let size = 0;
  for await (const chunk of source.read()) {
    size += chunk.length;
    for (let done = 0; done < chunk.length;) {
      done += (await whenRoom(asker, size, () => handle.write(chunk, done))).bytesWritten;
    }
  }
}
