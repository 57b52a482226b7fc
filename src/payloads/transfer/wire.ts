// What both sides of a worker's port agree on. Every request but the first shows a grant as its bearer token.
//
//   GET  /v1/ping                      the worker's id and incarnation
//   GET  /v1/payloads/HASH             the blob, or its `Range`
//   GET  /v1/payloads/HASH/chunk       one chunk and its sums: the `Range`, or the peer's choice from `Skein-Want`
//   GET  /v1/payloads/HASH/chunks      the numbers of the chunks that the peer has, as they arrive; 204 for all
//   POST /v1/payloads                  an upload, optionally with `Skein-Hash` and `Skein-Size`
//   GET  /v1/replicas/ID               with `Upgrade`: a connection to a replica (protocol/services/calls.ts)
//
// The sums travel with each chunk, so a fetch needs no list before it starts, and no peer can spoil a list.

import type { Readable } from "node:stream";
import type { PayloadRange } from "../payload-store.ts";

export const headerNames = {
  want: "skein-want",
  sums: "skein-sums",
  hash: "skein-hash",
  size: "skein-size",
} as const;

export function rangeHeader({ start, end }: PayloadRange): string {
  return `bytes=${start}-${end - 1}`;
}

export function contentRange({ start, end }: PayloadRange, size: number): string {
  return `bytes ${start}-${end - 1}/${size}`;
}

/** One bit for each chunk. */
export function encodeWant(chunks: readonly number[]): string {
  const bits = Buffer.alloc((Math.max(0, ...chunks) >> 3) + 1);
  for (const chunk of chunks) bits[chunk >> 3] = (bits[chunk >> 3] ?? 0) | (1 << (chunk & 7));
  return bits.toString("base64");
}

export function decodeWant(text: string, chunks: number): number[] {
  const bits = Buffer.from(text, "base64");
  const wanted = [];
  for (let chunk = 0; chunk < Math.min(chunks, bits.length * 8); chunk++) {
    if ((bits[chunk >> 3] ?? 0) & (1 << (chunk & 7))) wanted.push(chunk);
  }
  return wanted;
}

/** Two bytes for each chunk. */
export function encodeChunks(chunks: readonly number[]): Buffer {
  const bytes = Buffer.alloc(2 * chunks.length);
  for (const [index, chunk] of chunks.entries()) bytes.writeUInt16LE(chunk, 2 * index);
  return bytes;
}

export async function* decodeChunks(source: AsyncIterable<Buffer>): AsyncGenerator<number[]> {
  let rest: Buffer = Buffer.alloc(0);
  for await (const more of source) {
    const bytes = rest.length > 0 ? Buffer.concat([rest, more]) : more;
    const length = bytes.length >> 1;
    rest = bytes.subarray(2 * length);
    yield Array.from({ length }, (_, index) => bytes.readUInt16LE(2 * index));
  }
}

/** Yields a body, and fails if the sender is silent for too long. Time that the consumer takes is not silence. */
export async function* unlessSilent(body: Readable, silentMs: number): AsyncGenerator<Buffer> {
  let isWaiting = true;
  const silence = () => new Error(`no data received for ${silentMs / 1_000} s`);
  const timer = setTimeout(() => isWaiting && body.destroy(silence()), silentMs);
  try {
    // The connection outlives a consumer that stops early, so that an error can still be sent on it.
    for await (const bytes of body.iterator({ destroyOnReturn: false })) {
      isWaiting = false;
      yield bytes as Buffer; // A stream without an encoding yields buffers.
      isWaiting = true;
      timer.refresh();
    }
  } finally {
    clearTimeout(timer);
  }
}
