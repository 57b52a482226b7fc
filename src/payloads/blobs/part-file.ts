// A blob whose chunks are arriving in any order. Other readers may fetch the chunks that it has.
//
// - Every byte is written once. A second answer for the same chunk cannot change what was hashed.
// - The contiguous prefix of chunks is hashed as it grows, so little is left to hash at the end.

import { createHash } from "node:crypto";
import { readAt } from "../../lib/files/positioned.ts";
import { throwDiskError, type BlobId } from "./blob-files.ts";
import { blockBytes, chunkBytesOf, sumsLength, withBuffer, type Measured } from "./blocks.ts";
import type { TempFile } from "./temp-file.ts";
import type { OpenBlob } from "./open-blob.ts";

export interface PartWatcher {
  gained(chunks: readonly number[]): void;
  ended(): void;
}

export class PartFile implements AsyncDisposable {
  readonly blob: BlobId;
  readonly temp: TempFile;
  readonly #sums: Buffer;
  readonly #chunks = new Set<number>();
  /** Marks the first block of each write that has begun. */
  readonly #begun: Uint8Array;
  readonly #writes = new Map<number, Promise<void>>();
  readonly #watchers = new Set<PartWatcher>();
  readonly #hasher = createHash("sha256");
  #hashedBytes = 0;
  #hashing: Promise<void> = Promise.resolve();
  /** The reference count: one for the fetch, and one for each response that is reading the file. */
  #users = 1;

  constructor(blob: BlobId, temp: TempFile) {
    this.blob = blob;
    this.temp = temp;
    this.#sums = Buffer.alloc(sumsLength(blob.size));
    this.#begun = new Uint8Array(Math.ceil(blob.size / blockBytes));
  }

  has(chunk: number): boolean {
    return this.#chunks.has(chunk);
  }

  /** All responses for a chunk must be split at the same offsets. */
  async write(bytes: Buffer, position: number, sums: Buffer): Promise<void> {
    const block = position / blockBytes;
    if (this.#begun[block]) return this.#writes.get(block);
    this.#begun[block] = 1;
    sums.copy(this.#sums, sumsLength(position));
    const write = this.temp.write(bytes, position);
    this.#writes.set(block, write);
    await write;
    this.#writes.delete(block);
  }

  /** Called once for each chunk, when all of it is written. */
  gained(chunk: number): void {
    this.#chunks.add(chunk);
    for (const watcher of this.#watchers) watcher.gained([chunk]);
    this.#hashing = this.#hashing.then(() => withBuffer((buffer) => this.#hashOn(buffer)));
    this.#hashing.catch(() => {}); // `measure` throws the error.
  }

  async #hashOn(buffer: Buffer): Promise<void> {
    const { size } = this.blob;
    const chunkBytes = chunkBytesOf(size);
    while (this.#hashedBytes < size && this.has(Math.floor(this.#hashedBytes / chunkBytes))) {
      const into = buffer.subarray(0, Math.min(chunkBytes, size - this.#hashedBytes));
      this.#hasher.update(await readAt(this.temp.handle, into, this.#hashedBytes));
      this.#hashedBytes += into.length;
    }
  }

  /** Returns what has really arrived. */
  async measure(): Promise<Measured> {
    await this.#hashing.catch(throwDiskError);
    return { hash: this.#hasher.digest("hex"), size: this.#hashedBytes, sums: this.#sums };
  }

  /** Reports the present chunks at once, and then each new one. Returns a function that stops it. */
  watch(watcher: PartWatcher): () => void {
    watcher.gained([...this.#chunks]);
    this.#watchers.add(watcher);
    return () => void this.#watchers.delete(watcher);
  }

  open(suspect: OpenBlob["suspect"]): OpenBlob {
    this.#users++;
    const file = { handle: this.temp.handle, size: this.blob.size, sums: this.#sums };
    return { ...file, suspect, [Symbol.asyncDispose]: () => this.#leave() };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const watcher of this.#watchers) watcher.ended();
    this.#watchers.clear();
    await this.#leave();
  }

  async #leave(): Promise<void> {
    if (--this.#users === 0) await this.temp[Symbol.asyncDispose]();
  }
}
