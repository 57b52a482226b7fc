// Finds the type flag of each entry in the bytes of an archive.
//
// `modern-tar` reports every type that it does not know as a regular file, and does not show the flag. But the body of
// such an entry is not a file's content: GNU tar uses them for sparse files and for the continuation of a volume.

import { blockBytes, fields, paddingOf } from "./format.ts";

/** These entries only describe others, so the decoder does not report them. */
const extensionFlags = "xgLK";

export class TypeFlags {
  /** The bytes that the decoder has read ahead, from the chunk that contains the next header. */
  readonly #chunks: Uint8Array[] = [];
  /** The offsets of those bytes in the archive, and of that header. */
  #start = 0;
  #end = 0;
  #headerAt = 0;

  /** Call this with each chunk before the decoder gets it. */
  add(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.#end += chunk.length;
    this.#seekEntry();
  }

  /** Returns the flag of the entry that the decoder has just reported with this size. */
  next(size: number): string {
    const flag = this.#seekEntry() ?? "";
    this.#skipEntry(size);
    return flag;
  }

  /** Drops all that precedes the next entry, and returns its flag once its header has arrived. */
  #seekEntry(): string | undefined {
    for (let header = this.#header(); header; header = this.#header()) {
      const text = ([at, length]: readonly [number, number]) =>
        header.toString("latin1", at, at + length);
      const flag = text(fields.type);
      // Only padding follows an empty block.
      if (header.every((byte) => byte === 0)) this.#headerAt = Infinity;
      else if (extensionFlags.includes(flag)) this.#skipEntry(parseInt(text(fields.size), 8) || 0);
      else return flag;
    }
    return undefined;
  }

  #header(): Buffer | undefined {
    const chunks = this.#chunks;
    while (chunks[0] && this.#start + chunks[0].length <= this.#headerAt)
      this.#start += chunks.shift()?.length ?? 0;
    if (!chunks[0] || this.#end < this.#headerAt + blockBytes) return undefined;
    const first = chunks[0].subarray(this.#headerAt - this.#start);
    return Buffer.concat(first.length < blockBytes ? chunks.with(0, first) : [first], blockBytes);
  }

  #skipEntry(size: number): void {
    this.#headerAt += blockBytes + size + paddingOf(size);
  }
}
