// The units in which blobs are checked and moved.
//
// - A block has one CRC-32. Its size is fixed, so sums can be computed before a blob's size is known.
// - A chunk is what one request asks for. It consists of whole blocks.
// - A buffer is what a transfer holds in memory at a time, however large a chunk is.

import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import { limits } from "../../protocol/limits.ts";

export const blockBytes = 256 * 1024;
export const bufferBytes = 4 * blockBytes;
const sumBytes = 4;

/** Readers can forward only complete chunks, so a small blob has small chunks. */
export function chunkBytesOf(size: number): number {
  let bytes = blockBytes;
  while (size > bytes * (bytes < bufferBytes ? 512 : limits.chunksMax)) bytes *= 2;
  return bytes;
}

export function chunksOf(size: number): number {
  return Math.ceil(size / chunkBytesOf(size));
}

export function blockStart(position: number): number {
  return position - (position % blockBytes);
}

/** Rounds up to the end of a block. The last block ends with the blob. */
export function blockEnd(position: number, size: number): number {
  return Math.min(size, Math.ceil(position / blockBytes) * blockBytes);
}

/** Returns the length of the sums of the first `bytes` bytes. */
export function sumsLength(bytes: number): number {
  return Math.ceil(bytes / blockBytes) * sumBytes;
}

export function sumsBetween(sums: Buffer, start: number, end: number): Buffer {
  return sums.subarray(sumsLength(start), sumsLength(end));
}

/** Each checksum is seeded with its block's number, so that correct bytes at the wrong offset fail the check. */
export function sumsOf(bytes: Uint8Array, position: number): Buffer {
  const sums = Buffer.alloc(sumsLength(bytes.length));
  for (let at = 0; at < bytes.length; at += blockBytes) {
    const sum = crc32(bytes.subarray(at, at + blockBytes), (position + at) / blockBytes);
    sums.writeUInt32LE(sum, sumsLength(at));
  }
  return sums;
}

export interface Measured {
  readonly hash: string;
  readonly size: number;
  readonly sums: Buffer;
}

/** Computes the hash and the sums of bytes that arrive in order. Only the last may end within a block. */
export class BlockHasher {
  readonly #hasher = createHash("sha256");
  #sums = Buffer.alloc(0);
  #size = 0;

  add(bytes: Uint8Array): void {
    const length = sumsLength(this.#size + bytes.length);
    if (length > this.#sums.length) this.#sums = Buffer.concat([this.#sums], 2 * length);
    sumsOf(bytes, this.#size).copy(this.#sums, sumsLength(this.#size));
    this.#hasher.update(bytes);
    this.#size += bytes.length;
  }

  result(): Measured {
    const size = this.#size;
    return { hash: this.#hasher.digest("hex"), size, sums: sumsBetween(this.#sums, 0, size) };
  }
}

const idleBuffers: Buffer[] = [];

/** Provides a pooled buffer. Newly allocated buffers would accumulate between garbage collections. */
export async function withBuffer<T>(use: (buffer: Buffer) => Promise<T>): Promise<T> {
  const buffer = idleBuffers.pop() ?? Buffer.allocUnsafeSlow(bufferBytes);
  // After a failure, a socket or a file may still use the buffer, so it is not returned to the pool.
  const result = await use(buffer);
  if (idleBuffers.length < limits.chunkRequestsMax) idleBuffers.push(buffer);
  return result;
}

/**
 * Passes the source to `take` in full buffers, followed by the remainder. The bytes are valid only until `take` resolves.
 */
export function inBuffers(
  source: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  take: (bytes: Buffer, offset: number) => Promise<void>,
): Promise<void> {
  return withBuffer(async (buffer) => {
    let offset = 0;
    let filled = 0;
    for await (const bytes of source) {
      for (let at = 0; at < bytes.length;) {
        const count = Math.min(bytes.length - at, buffer.length - filled);
        buffer.set(bytes.subarray(at, at + count), filled);
        at += count;
        filled += count;
        if (filled < buffer.length) break;
        await take(buffer, offset);
        offset += filled;
        filled = 0;
      }
    }
    if (filled > 0) await take(buffer.subarray(0, filled), offset);
  });
}
