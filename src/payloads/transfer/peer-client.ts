// Requests to the ports of workers, over connections that stay open. Workers and masters both use it.
//
// The dialer opens every connection, so a grant goes only to the owner of the pinned key, or stays on this
// machine (D5).

import { once } from "node:events";
import { Agent, request, type ClientRequest, type IncomingMessage } from "node:http";
import type { OutgoingHttpHeaders } from "node:http";
import { Readable } from "node:stream";
import { unlessAborted } from "../../lib/abort.ts";
import { systemCode } from "../../lib/files/no-space.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import type { Trusted } from "../../lib/tls/pinned.ts";
import type { Peer } from "../../protocol/data/blob-messages.ts";
import { fromProblem, type Problem } from "../../protocol/errors.ts";
import { hashPattern } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import type { BlobId } from "../blobs/blob-files.ts";
import type { Expected } from "../blobs/blob-store.ts";
import type { PayloadRange } from "../payload-store.ts";
import { headerNames, rangeHeader, unlessSilent } from "./wire.ts";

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

interface PeerRequestOptions extends Abortable {
  readonly headers?: OutgoingHttpHeaders;
}

const poolsMax = 256;
/** The sums of a chunk are in a header. This is enough for a blob of 32 TiB. */
const maxHeaderSize = 256 * 1024;
const textBytesMax = 16 * 1024;

export class PeerClient implements Disposable {
  readonly silentMs: number;
  readonly #masters: Dialer;
  readonly #pools = new Map<string, { agent: Agent; host: string }>();
  #isClosed = false;

  constructor(options: PeerClientOptions = {}) {
    this.#masters = new Dialer(options.masters);
    this.silentMs = options.silentMs ?? limits.peerSilentMs;
  }

  /** Returns the name of the worker at this port, or undefined if none answers there with this pin. */
  async ping(port: Port, signal?: AbortSignal): Promise<string | undefined> {
    try {
      const response = await this.get(port, "/v1/ping", { signal });
      const text = await this.#textOf(response);
      return response.statusCode === 200 ? text : undefined;
    } catch {
      return undefined;
    }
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
    if (response.statusCode === 404) return void response.resume();
    if (response.statusCode !== (range ? 206 : 200)) throw await this.refusalOf(response);
    const body = Readable.from(unlessSilent(response, this.silentMs), { objectMode: false });
    return body.once("close", () => response.destroy());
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
      ...(size !== undefined && { [headerNames.size]: size }),
    };
    const sent = this.#start(peer, "POST", "/v1/payloads", { headers, signal });
    const answered = responseTo(sent);
    try {
      const sending = this.#sendBody(sent, source);
      const stored = sending.then(() => within(sent, answered, limits.storePatienceMs));
      const response = await unlessAborted(Promise.race([answered, stored]), signal);
      if (response.statusCode !== 200) throw await this.refusalOf(response);
      const blob = JSON.parse(await this.#textOf(response)) as BlobId; // The next lines check it.
      const isBlob = hashPattern.test(blob.hash) && Number.isSafeInteger(blob.size);
      const fits = (hash ?? blob.hash) === blob.hash && (size ?? blob.size) === blob.size;
      if (isBlob && fits) return { hash: blob.hash, size: blob.size };
      throw new Error(`${peer.id} stored different bytes from those sent`);
    } finally {
      if (!sent.writableEnded) sent.destroy();
    }
  }

  async #sendBody(sent: ClientRequest, source: AsyncIterable<Uint8Array>): Promise<void> {
    await within(sent, once(sent, "continue"), this.silentMs);
    for await (const bytes of source) {
      // The wait for each write lets the source use its buffer again.
      const written = new Promise((resolve) => sent.write(bytes, resolve));
      await within(sent, written, limits.peerStalledMs);
      if (sent.destroyed) throw new Error("the worker closed the connection");
    }
    sent.end();
  }

  /** Resolves when the response's headers have arrived. The caller consumes or destroys its body. */
  async get(port: Port, path: string, asking: PeerRequestOptions = {}): Promise<IncomingMessage> {
    for (;;) {
      const sent = this.#start(port, "GET", path, asking).end();
      try {
        return await unlessAborted(within(sent, responseTo(sent), this.silentMs), asking.signal);
      } catch (error) {
        // The peer may have closed an idle connection. Each retry uses up one of those.
        if (!sent.reusedSocket || systemCode(error) !== "ECONNRESET") throw error;
      }
    }
  }

  async refusalOf(response: IncomingMessage): Promise<Error> {
    try {
      // `fromProblem` expects no particular field.
      return fromProblem(JSON.parse(await this.#textOf(response)) as Partial<Problem>);
    } catch (cause) {
      return new Error(`the peer responded with status ${response.statusCode}`, { cause });
    }
  }

  async #textOf(response: IncomingMessage): Promise<string> {
    let text = "";
    for await (const bytes of unlessSilent(response, this.silentMs)) {
      text += bytes.toString();
      if (text.length > textBytesMax) response.destroy(new Error("the response is too long"));
    }
    return text;
  }

  #start(
    port: Port,
    method: string,
    path: string,
    { headers, signal }: PeerRequestOptions,
  ): ClientRequest {
    signal?.throwIfAborted();
    const { agent, host } = this.#poolOf(port);
    const all = { ...headers, host, ...(port.grant && { authorization: `Bearer ${port.grant}` }) };
    const sent = request({ agent, method, path, headers: all, maxHeaderSize });
    // Node's own `signal` option could destroy a connection that serves the next request by then.
    const abort = () => sent.destroy();
    signal?.addEventListener("abort", abort);
    return sent.once("close", () => signal?.removeEventListener("abort", abort));
  }

  #poolOf({ address, pin, master }: Port): { agent: Agent; host: string } {
    if (this.#isClosed) throw new Error("the client is closed");
    const key = `${address} ${master ? "master" : pin}`;
    const known = this.#pools.get(key);
    if (known) return known;
    for (const [old, { agent }] of this.#pools) {
      if (this.#pools.size < poolsMax) break;
      if (Object.keys(agent.sockets).length === 0 && this.#pools.delete(old)) agent.destroy();
    }
    const url = new URL(address.includes("://") ? address : `http://${address}`);
    const createConnection = (master ? this.#masters : new Dialer({ pin })).connectionTo(url);
    // An idle connection is closed here before the peer would close it.
    const idle = { maxFreeSockets: limits.chunkAnswersMax, timeout: limits.peerStalledMs / 2 };
    const agent = Object.assign(new Agent({ keepAlive: true, ...idle }), { createConnection });
    this.#pools.set(key, { agent, host: url.host });
    return { agent, host: url.host };
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const { agent } of this.#pools.values()) agent.destroy();
  }
}

function responseTo(sent: ClientRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => sent.once("response", resolve).on("error", reject));
}

/** Ends the request if the step takes too long. The step also fails when the request is closed. */
function within<T>(sent: ClientRequest, step: Promise<T>, ms: number): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(
      () => sent.destroy(new Error(`no response within ${ms / 1_000} s`)),
      ms,
    );
    // An error event comes first and says more, so its rejection gets time to arrive.
    const closed = () => {
      clearTimeout(timer);
      setImmediate(reject, new Error("the connection was closed"));
    };
    sent.once("close", closed);
    void step.then(resolve, reject).finally(() => {
      clearTimeout(timer);
      sent.off("close", closed);
    });
  });
}
