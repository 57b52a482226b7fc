// Requests to the ports of workers, over connections that stay open. Workers and masters both use it.
//
// The dialer opens every connection, so a grant goes only to the owner of the pinned key, or stays on this
// machine (D5).

import { Readable } from "node:stream";
import { headOf, type HttpResponse } from "../../lib/http/exchange.ts";
import { HttpPool } from "../../lib/http/pool.ts";
import type { HttpRequest } from "../../lib/http/request.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import type { Trusted } from "../../lib/tls/pinned.ts";
import type { Peer } from "../../protocol/data/blob-messages.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { hashPattern } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { errorIn, ForeignResponse } from "../../protocol/responses.ts";
import { idleMs } from "../../protocol/headers/own-headers.ts";
import type { BlobId } from "../blobs/blob-files.ts";
import type { Expected } from "../blobs/blob-store.ts";
import type { PayloadRange } from "../payload-store.ts";
import { headerNames, rangeHeader } from "./wire.ts";

/** For a master, `grant` holds the worker's token. */
export type BlobPeer = Peer;
type Port = Pick<Peer, "address" | "master"> & { pin?: string | undefined; grant?: string };

export interface PeerClientOptions {
  /** How masters are recognized. */
  readonly masters?: Trusted;
  readonly silentMs?: number;
}

interface Abortable {
  readonly signal?: AbortSignal | undefined;
}

type PeerRequest = Pick<HttpRequest, "headers" | "body" | "signal" | "silenceMsIn">;

const poolsMax = 256;
const textCharsMax = 16 * 1024;

export class PeerClient implements Disposable {
  readonly #silentMs: number;
  readonly #masters: Dialer;
  readonly #pools = new Map<string, HttpPool>();
  #isClosed = false;

  constructor(options: PeerClientOptions = {}) {
    this.#masters = new Dialer(options.masters);
    this.#silentMs = options.silentMs ?? limits.peerSilentMs;
  }

  /** Returns undefined if the peer has no copy. The stream fails if it is cut, or if the peer falls silent. */
  async read(
    peer: BlobPeer,
    hash: string,
    { range, signal }: Abortable & { readonly range?: PayloadRange | undefined } = {},
  ): Promise<Readable | undefined> {
    if (range && range.end <= range.start) return Readable.from([]);
    const headers = range ? { range: rangeHeader(range) } : {};
    const response = await this.get(peer, `/v1/payloads/${hash}`, { headers, signal });
    if (response.statusCode === (range ? 206 : 200)) return response.body.stream();
    const refusal = await this.refusalOf(response);
    if (refusal instanceof SkeinError && refusal.code === "not_found") return undefined;
    throw refusal;
  }

  /**
   * Uploads a blob, and resolves when it is durable there. The source is not touched until the worker has
   * accepted the upload, so after an early refusal it can go to another worker.
   */
  async push(
    peer: BlobPeer,
    source: AsyncIterable<Uint8Array>,
    { hash, size, signal }: Expected & Abortable = {},
  ): Promise<BlobId> {
    const headers = {
      expect: "100-continue",
      ...(hash !== undefined && { [headerNames.hash]: hash }),
      ...(size !== undefined && { [headerNames.size]: String(size) }),
    };
    // The pool would destroy a Node stream after a refusal.
    const body = { [Symbol.asyncIterator]: () => source[Symbol.asyncIterator]() };
    const silenceMsIn = { upload: limits.peerStalledMs, head: limits.storePatienceMs };
    const request = { headers, body, signal, silenceMsIn };
    const response = await this.#send(peer, "POST", "/v1/payloads", request);
    if (response.statusCode !== 200) throw await this.refusalOf(response);
    const blob = JSON.parse(await response.body.excerpt(textCharsMax)) as BlobId; // The next lines check it.
    const isBlob = hashPattern.test(blob.hash) && Number.isSafeInteger(blob.size);
    const fits = (hash ?? blob.hash) === blob.hash && (size ?? blob.size) === blob.size;
    if (isBlob && fits) return { hash: blob.hash, size: blob.size };
    throw new Error(`${peer.id} stored different bytes from those sent`);
  }

  /** Resolves when the response's headers have arrived. The caller reads or cancels its body. */
  async get(port: Port, path: string, request: PeerRequest = {}): Promise<HttpResponse> {
    return this.#send(port, "GET", path, request).catch((error: { wasReused?: boolean }) => {
      // The peer may have closed an idle connection. The pool has now dropped the others.
      if (error.wasReused) return this.#send(port, "GET", path, request);
      throw error;
    });
  }

  /** A worker describes its errors as a master does, so any other response is a failed connection (I22). */
  async refusalOf(response: HttpResponse): Promise<Error> {
    const [head, text] = [headOf(response), await response.body.excerpt(textCharsMax)];
    return errorIn(head, text) ?? new ForeignResponse(head, text);
  }

  #send(port: Port, method: string, path: string, request: PeerRequest): Promise<HttpResponse> {
    const { address, grant } = port;
    const origin = address.includes("://") ? address : `http://${address}`;
    const headers = { ...request.headers, ...(grant && { authorization: `Bearer ${grant}` }) };
    const silenceMs = this.#silentMs;
    return this.#poolOf(port).request({ ...request, origin, method, path, headers, silenceMs });
  }

  #poolOf({ address, pin, master }: Port): HttpPool {
    if (this.#isClosed) throw new Error("the client is closed");
    const key = `${address} ${master ? "master" : pin}`;
    const known = this.#pools.get(key);
    if (known) return known;
    for (const [old, pool] of this.#pools) {
      if (this.#pools.size < poolsMax) break;
      if (!pool.isBusy && this.#pools.delete(old)) pool.destroy();
    }
    const dialer = master ? this.#masters : new Dialer({ pin }).limitedTo(limits.peerSilentMs);
    const pool = new HttpPool(dialer, { idleMs });
    this.#pools.set(key, pool);
    return pool;
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const pool of this.#pools.values()) pool.destroy();
  }
}
