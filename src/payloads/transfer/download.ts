// One attempt to download a range of a blob from peers. It sends the picker's requests and checks the responses.
//
// A peer's fault never ends a download. Only the reader's own disk and `stop` do.

import { delay } from "../../lib/abort.ts";
import { asError } from "../../lib/as-error.ts";
import { backoffMs } from "../../lib/backoff.ts";
import type { Log } from "../../lib/log.ts";
import type { BlobId } from "../blobs/blob-files.ts";
import { chunkBytesOf, inBuffers, sumsBetween, sumsOf } from "../blobs/blocks.ts";
import type { PayloadRange } from "../payload-store.ts";
import type { BlobPeer, PeerClient } from "./peer-client.ts";
import { Picker, type ChunkRequest, type AskEnd } from "./picker.ts";
import type { Traffic } from "./traffic.ts";
import { contentRange, decodeChunks, encodeWant, headerNames, rangeHeader } from "./wire.ts";

export interface DownloadTools {
  readonly client: PeerClient;
  readonly traffic: Traffic;
  readonly log?: Log;
}

/** Where checked bytes go. */
export interface Sink {
  write(bytes: Buffer, position: number, sums: Buffer): Promise<void>;
  gained?(chunk: number): void;
}

interface Link {
  peer: BlobPeer;
  readonly watching: AbortController;
  hasWarned: boolean;
}

/** How often the picker checks for late chunks and for peers whose backoff has ended. */
const tickMs = 100;

export class Download {
  /** The ids of the peers whose bytes were written. */
  readonly from = new Set<string>();
  readonly #tools: DownloadTools;
  readonly #blob: BlobId;
  readonly #range: PayloadRange;
  readonly #sink: Sink;
  readonly #picker: Picker;
  readonly #links = new Map<string, Link>();
  readonly #open = new Map<
    ChunkRequest,
    { stop: AbortController; bytes: number; heardAt: number }
  >();
  readonly #running = new Set<Promise<void>>();
  #end: ((error?: Error) => void) | undefined;
  #gainedBytes = 0;
  #gainedAt = performance.now();

  /** The range consists of whole blocks. Partial peers can serve only a download of the whole blob. */
  constructor(tools: DownloadTools, blob: BlobId, range: PayloadRange, sink: Sink) {
    this.#tools = tools;
    this.#blob = blob;
    this.#range = range;
    this.#sink = sink;
    const chunks = Math.ceil((range.end - range.start) / chunkBytesOf(blob.size));
    this.#picker = new Picker(chunks, Math.random);
  }

  /** It includes chunks that are still arriving, so that a slow link shows progress. */
  get bytes(): number {
    return [...this.#open.values()].reduce((sum, { bytes }) => sum + bytes, this.#gainedBytes);
  }

  /** Bytes of a request that has failed do not count as a sign of life. */
  get idleMs(): number {
    const heard = Array.from(this.#open.values(), ({ heardAt }) => heardAt);
    return this.#picker.isDone ? 0 : performance.now() - Math.max(this.#gainedAt, ...heard);
  }

  /** Settles only when nothing writes to the sink any more. */
  async run(peers: readonly BlobPeer[], onTick?: () => void): Promise<void> {
    const ticker = setInterval(() => {
      onTick?.();
      this.#ask();
    }, tickMs);
    this.#tools.traffic.downloads++;
    const error = await new Promise<Error | undefined>((resolve) => {
      this.#end = resolve;
      this.setPeers(peers);
    });
    this.#tools.traffic.downloads--;
    clearInterval(ticker);
    for (const { watching } of this.#links.values()) watching.abort();
    for (const { stop } of this.#open.values()) stop.abort();
    await Promise.all(this.#running);
    if (error) throw error;
  }

  stop(error?: Error): void {
    this.#end?.(error);
    this.#end = undefined;
  }

  setPeers(peers: readonly BlobPeer[]): void {
    if (!this.#end) return;
    for (const [id, link] of this.#links) {
      const { address, pin, partial } = link.peer;
      const peer = peers.find((one) => one.id === id);
      if (peer?.address === address && peer.pin === pin && peer.partial === partial) {
        link.peer = peer; // It has a newer grant.
        continue;
      }
      link.watching.abort();
      this.#links.delete(id);
      this.#picker.removePeer(id);
    }
    for (const peer of peers.filter(({ id }) => !this.#links.has(id))) {
      const link = { peer, watching: new AbortController(), hasWarned: false };
      this.#links.set(peer.id, link);
      this.#picker.setPeer(peer.id, peer.master ? "master" : peer.partial ? "partial" : "complete");
      if (peer.partial) this.#own(this.#watch(link));
    }
    this.#ask();
  }

  #own(work: Promise<void>): void {
    const running = work
      .catch((error: unknown) => this.stop(asError(error)))
      .finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  /** Follows which chunks another reader has, until it has all of them. */
  async #watch(link: Link): Promise<void> {
    const { id } = link.peer;
    const { signal } = link.watching;
    for (let tries = 0; !signal.aborted; tries++) {
      // A reader that cannot be reached is like one that has not started yet: it has nothing.
      const status = await this.#followChunks(link).catch(() => undefined);
      if (signal.aborted) return;
      this.#picker.setPeer(id, status === 204 ? "complete" : "partial");
      if (status === 204) return this.#ask();
      await delay(backoffMs(tries, { firstMs: 20, maxMs: 2_000 }), signal).catch(() => {});
    }
  }

  async #followChunks({ peer, watching: { signal } }: Link): Promise<number | undefined> {
    const path = `/v1/payloads/${this.#blob.hash}/chunks`;
    // The list is silent for as long as the peer gains no chunk.
    const request = { signal, silenceMsIn: { body: 0 } };
    const { statusCode, body } = await this.#tools.client.get(peer, path, request);
    if (statusCode !== 200) {
      body.cancel();
      return statusCode;
    }
    for await (const chunks of decodeChunks(body)) {
      this.#picker.peerGained(peer.id, chunks);
      if (chunks.some((chunk) => this.#picker.lacks(chunk))) this.#ask();
    }
    return statusCode;
  }

  #ask(): void {
    if (this.#picker.isDone) this.stop();
    while (this.#end) {
      const ask = this.#picker.next(performance.now(), this.#tools.traffic.downloads);
      const link = ask && this.#links.get(ask.peer);
      if (!link) return;
      this.#own(this.#perform(ask, link));
    }
  }

  async #perform(ask: ChunkRequest, link: Link): Promise<void> {
    const stop = new AbortController();
    this.#open.set(ask, { stop, bytes: 0, heardAt: 0 });
    const how = await this.#request(ask, link.peer, stop.signal).catch((error: unknown) => {
      if (stop.signal.aborted || !this.#end) return "dropped" as const;
      const fields = { peer: ask.peer, hash: this.#blob.hash, why: asError(error).message };
      if (!link.hasWarned) this.#tools.log?.warn("failed to fetch a chunk from a peer", fields);
      link.hasWarned = true;
      return "failed" as const;
    });
    if (how === "failed" || how === "dropped") stop.abort();
    else this.#gainedAt = performance.now();
    this.#open.delete(ask);
    const [chunk = 0] = ask.chunks;
    if (how === "arrived" && this.#picker.lacks(chunk)) {
      const { start, end } = this.#rangeOf(chunk);
      this.#gainedBytes += end - start;
      this.#sink.gained?.(chunk);
    }
    const needless = this.#picker.ended(ask, how, performance.now());
    for (const other of needless) this.#open.get(other)?.stop.abort();
    this.#ask();
  }

  async #request(ask: ChunkRequest, peer: BlobPeer, signal: AbortSignal): Promise<AskEnd> {
    const { client } = this.#tools;
    const { hash, size } = this.#blob;
    const headers =
      ask.chunks.length > 1
        ? { [headerNames.want]: encodeWant(ask.chunks) }
        : { range: rangeHeader(this.#rangeOf(ask.chunks[0] ?? 0)) };
    const path = `/v1/payloads/${hash}${peer.master ? "" : "/chunk"}`;
    const response = await client.get(peer, path, { headers, signal });
    if (response.statusCode === 503 && !peer.master) {
      response.body.cancel();
      return "busy";
    }
    if (response.statusCode !== 206) throw await client.refusalOf(response);
    const { "content-range": sent = "", "content-length": length } = response.headers;
    const chunk = (Number(/\d+/.exec(String(sent))?.[0]) - this.#range.start) / chunkBytesOf(size);
    const range = this.#rangeOf(chunk);
    const fits = sent === contentRange(range, size) && Number(length) === range.end - range.start;
    if (!fits || !ask.chunks.includes(chunk)) throw new Error("it sent the wrong range");
    const wasChoice = ask.chunks.length > 1;
    if (!this.#picker.chose(ask, chunk)) return "dropped";
    if (wasChoice) this.#ask();
    const claimed = Buffer.from(String(response.headers[headerNames.sums] ?? ""), "base64");
    await inBuffers(this.#metered(ask, response.body), async (bytes, offset) => {
      const sums = sumsOf(bytes, range.start + offset);
      // A master keeps no sums.
      if (!peer.master && !sums.equals(sumsBetween(claimed, offset, offset + bytes.length))) {
        throw new Error("its bytes do not match their checksum");
      }
      this.from.add(peer.id);
      await this.#sink.write(bytes, range.start + offset, sums).catch((error: Error) => {
        this.stop(error);
        throw error;
      });
    });
    return "arrived";
  }

  async *#metered(ask: ChunkRequest, body: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    const { traffic } = this.#tools;
    const open = this.#open.get(ask);
    for await (const bytes of body) {
      if (open)
        Object.assign(open, { bytes: open.bytes + bytes.length, heardAt: performance.now() });
      await traffic.received.pass(bytes.length);
      yield bytes;
    }
  }

  #rangeOf(chunk: number): PayloadRange {
    const bytes = chunkBytesOf(this.#blob.size);
    const start = this.#range.start + chunk * bytes;
    return { start, end: Math.min(this.#range.end, start + bytes) };
  }
}
