// Answers the requests that read from a worker's port. No byte is sent before its block was checked.

import type { OutgoingHttpHeaders, ServerResponse } from "node:http";
import { systemClock } from "../../lib/clock.ts";
import { dropOldest } from "../../lib/drop-oldest.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { BlobStore } from "../blobs/blob-store.ts";
import { blockEnd, blockStart, chunkBytesOf, chunksOf, sumsBetween } from "../blobs/blocks.ts";
import { readChecked, type OpenBlob } from "../blobs/open-blob.ts";
import { parseRange } from "../parse-range.ts";
import type { PayloadRange } from "../payload-store.ts";
import { leastSent } from "./picker.ts";
import type { Meter } from "./traffic.ts";
import { Semaphore, type Release } from "./semaphore.ts";
import { contentRange, decodeWant, encodeChunks, headerNames } from "./wire.ts";

interface Answer {
  readonly range: PayloadRange;
  readonly headers: OutgoingHttpHeaders;
  readonly onSlow?: () => void;
}

/** The number of blobs for which the sender remembers how often it has sent each chunk. */
const countedMax = 256;

export class BlobSender {
  readonly #store: BlobStore;
  readonly #meter: Meter;
  readonly #semaphore = new Semaphore(systemClock);
  readonly #sent = new Map<string, Uint32Array>();

  constructor(store: BlobStore, meter: Meter) {
    this.#store = store;
    this.#meter = meter;
  }

  /** A master reads at the pace of its client, perhaps for hours, so this takes no permit from the semaphore. */
  async sendRange(hash: string, response: ServerResponse): Promise<void> {
    await using blob = await this.#store.open(hash);
    if (!blob) throw missing(hash);
    const range = parseRange(response.req.headers.range, blob.size);
    if (range === "outside") {
      return void response.writeHead(416, { "content-range": `bytes */${blob.size}` }).end();
    }
    const headers = range ? { "content-range": contentRange(range, blob.size) } : {};
    await this.#send(blob, response, { range: range ?? { start: 0, end: blob.size }, headers });
  }

  sendChunkList(hash: string, response: ServerResponse): void {
    if (this.#store.has(hash)) return void response.writeHead(204).end();
    const part = this.#store.parts.get(hash);
    if (!part) throw missing(hash);
    response.writeHead(200).flushHeaders();
    const stop = part.watch({
      gained: (chunks) => void response.write(encodeChunks(chunks)),
      ended: () => void response.end(),
    });
    response.once("close", stop);
  }

  async sendChunk(hash: string, response: ServerResponse): Promise<void> {
    const release = await new Promise<Release | undefined>((start) => this.#semaphore.take(start));
    if (!release) return void response.writeHead(503).end();
    try {
      if (response.destroyed) return;
      const store = this.#store;
      const part = store.has(hash) ? undefined : store.parts.get(hash);
      await using blob = part ? part.open(() => store.verify(hash)) : await store.open(hash);
      if (!blob) throw missing(hash);
      const range = this.#choose(hash, blob.size, response);
      const has = (position: number) => part?.has(Math.floor(position / chunkBytesOf(blob.size)));
      if (part && !(has(range.start) && has(range.end - 1))) throw missing(hash);
      const headers = {
        "content-range": contentRange(range, blob.size),
        [headerNames.sums]: sumsBetween(blob.sums, range.start, range.end).toString("base64"),
      };
      // A reader that has stopped must not keep the others waiting.
      await this.#send(blob, response, { range, headers, onSlow: release });
    } finally {
      release();
    }
  }

  #choose(hash: string, size: number, { req: { headers } }: ServerResponse): PayloadRange {
    const bytes = chunkBytesOf(size);
    const sent = this.#sent.get(hash) ?? new Uint32Array(chunksOf(size));
    this.#sent.delete(hash);
    this.#sent.set(hash, sent);
    dropOldest(this.#sent, countedMax);
    const range = parseRange(headers.range, size);
    if (typeof range === "object" && isChunk(range, size)) {
      leastSent(sent, [Math.floor(range.start / bytes)]);
      return range;
    }
    const chunk = leastSent(sent, decodeWant(String(headers[headerNames.want] ?? ""), sent.length));
    if (chunk === undefined)
      throw new SkeinError("bad_request", "The request does not specify a chunk.");
    return { start: chunk * bytes, end: Math.min(size, (chunk + 1) * bytes) };
  }

  async #send(blob: OpenBlob, response: ServerResponse, answer: Answer): Promise<void> {
    const { range, headers, onSlow } = answer;
    const begin = () => {
      if (response.headersSent) return;
      response.writeHead(headers["content-range"] ? 206 : 200, {
        ...headers,
        "content-type": "application/octet-stream",
        "content-length": range.end - range.start,
      });
    };
    const { stepBytes } = this.#meter;
    const isIntact = await readChecked(blob, range, async (bytes) => {
      begin();
      for (let at = 0; at < bytes.length; at += stepBytes) {
        const step = bytes.subarray(at, at + stepBytes);
        await this.#meter.pass(step.length);
        await write(response, step, onSlow);
      }
    });
    if (isIntact) {
      begin();
      return void response.end();
    }
    // The reader switches to another peer immediately. If the file's check fails, the next request starts another check.
    blob.suspect().catch(() => {});
    throw new SkeinError("not_found", "This worker's copy is corrupt.");
  }
}

function isChunk({ start, end }: PayloadRange, size: number): boolean {
  const isAligned = start === blockStart(start) && end === blockEnd(end, size);
  return isAligned && end - start <= chunkBytesOf(size);
}

function missing(hash: string): SkeinError {
  return new SkeinError("not_found", `This worker does not have payload ${hash}.`);
}

/** Resolves when the kernel has the bytes, so that their buffer can be used again. */
function write(response: ServerResponse, bytes: Buffer, onSlow?: () => void): Promise<void> {
  return new Promise((resolve, reject) => {
    let timer = setTimeout(() => {
      onSlow?.();
      const stalledMs = onSlow ? limits.peerStalledMs : limits.relayStalledMs;
      timer = setTimeout(() => response.destroy(), stalledMs);
    }, limits.chunkLateMs);
    const settle = (error?: Error | null) => {
      clearTimeout(timer);
      response.off("close", settle);
      if (error || response.destroyed) reject(error ?? new Error("the reader disconnected"));
      else resolve();
    };
    response.once("close", settle).write(bytes, settle);
  });
}
