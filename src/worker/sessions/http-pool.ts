// A worker's pooled HTTP connections to masters. It uses Node's own client, because a hosted worker shares its process
// with an application, and importing undici would set that application's global dispatcher.
//
// A router may forget an idle connection, and an address may change, without a word to either side. A request
// on such a connection waits for its whole timeout. So the pool keeps no connection that may have gone stale.

import { setMaxListeners } from "node:events";
import { Agent, type ClientRequest, type IncomingMessage, request } from "node:http";
import type { Socket } from "node:net";
import { pipeline, Readable } from "node:stream";
import { setImmediate } from "node:timers";
import { asError } from "../../lib/as-error.ts";
import { Semaphore } from "../../lib/semaphore.ts";
import type { Dialer } from "../../lib/tls/dialer.ts";

interface PoolOptions {
  /** The maximum number of connections to one master. */
  readonly connections: number;
  /** A request fails if it has waited this long for the master. */
  readonly silenceMs: number;
}

export interface PoolRequest {
  readonly origin: string;
  readonly path: string;
  readonly method: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array | AsyncIterable<Uint8Array> | undefined;
  readonly signal?: AbortSignal | undefined;
  /** It overrides that of the pool. */
  readonly silenceMs?: number;
}

export interface PoolResponse {
  readonly statusCode: number;
  readonly headers: IncomingMessage["headers"];
  readonly body: ResponseBody;
}

/** The connections to one master. */
interface Origin {
  readonly url: URL;
  readonly agent: Agent;
  /** The agent's own limit does not count connections that a dialer is still opening. */
  readonly permits: Semaphore;
}

/** Masters offer to keep a connection for over a minute, which is longer than some routers do. */
const idleMs = 4_000;

export class HttpPool {
  readonly #dialer: Dialer;
  readonly #options: PoolOptions;
  readonly #ending = new AbortController();
  readonly #open = new Set<Exchange>();
  #origins = new Map<string, Origin>();

  constructor(dialer: Dialer, options: PoolOptions) {
    setMaxListeners(0, this.#ending.signal);
    this.#dialer = dialer;
    this.#options = options;
  }

  /** An abort rejects immediately, even while the request waits for a connection. */
  async request(asked: PoolRequest): Promise<PoolResponse> {
    const origin = this.#originOf(asked.origin);
    const exchange = new Exchange(asked, asked.silenceMs ?? this.#options.silenceMs);
    if (this.#ending.signal.aborted) exchange.fail(this.#ending.signal.reason);
    this.#open.add(exchange);
    void origin.permits.run(() => exchange.run(origin)).then(() => this.#open.delete(exchange));
    return await exchange.response;
  }

  #originOf(origin: string): Origin {
    const known = this.#origins.get(origin);
    if (known) return known;
    const url = new URL(origin);
    const createConnection = this.#dialer.connectionTo(url, this.#ending.signal);
    const agent = Object.assign(new Agent({ keepAlive: true, timeout: idleMs }), {
      createConnection,
    });
    const created = { url, agent, permits: new Semaphore(this.#options.connections) };
    this.#origins.set(origin, created);
    return created;
  }

  /** Sends further requests on new connections. Those in flight continue, because they may merely be slow. */
  renew(): void {
    // The connections of the old agents close once they are idle.
    this.#origins = new Map();
  }

  destroy(): void {
    this.#ending.abort(new Error("the connections were closed"));
    for (const exchange of this.#open) exchange.fail(this.#ending.signal.reason);
    for (const { agent } of this.#origins.values()) agent.destroy();
  }
}

/** One request and its response. */
class Exchange {
  readonly response: Promise<PoolResponse>;
  readonly #asked: PoolRequest;
  readonly #silenceMs: number;
  readonly #abort = () => this.fail(this.#asked.signal?.reason);
  #resolve: (response: PoolResponse) => void = () => {};
  #reject: (error: Error) => void = () => {};
  #sent: ClientRequest | undefined;
  #received: IncomingMessage | undefined;
  #hasFailed = false;

  constructor(asked: PoolRequest, silenceMs: number) {
    const { body, signal } = asked;
    this.#asked = asked;
    this.#silenceMs = silenceMs;
    this.response = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    // A file may fail to open while the request waits for a connection, which would end the process.
    if (body instanceof Readable) body.on("error", this.#onError);
    if (signal?.aborted) this.#abort();
    else signal?.addEventListener("abort", this.#abort);
  }

  /** Resolves when the connection is free or closed. Never rejects. */
  async run(origin: Origin): Promise<void> {
    try {
      if (!this.#hasFailed) await new Promise((done) => this.#send(origin).once("close", done));
    } catch (error) {
      this.fail(error);
    }
    this.#asked.signal?.removeEventListener("abort", this.#abort);
  }

  fail(reason: unknown): void {
    const error = asError(reason);
    this.#hasFailed = true;
    this.#reject(error);
    // The response comes first, because Node would discard its data without an error.
    this.#received?.destroy(error);
    this.#sent?.destroy(error);
    if (this.#asked.body instanceof Readable) this.#asked.body.destroy();
  }

  /** After a response has begun, its body reports a broken connection, unless it is complete. */
  readonly #onError = (error: Error | null | undefined): void => {
    if (error && !this.#received) this.fail(error);
  };

  #send({ url, agent }: Origin): ClientRequest {
    const { method, path, body } = this.#asked;
    const isStream = typeof body === "object" && !ArrayBuffer.isView(body);
    const headers: Record<string, string> = { host: url.host, ...this.#asked.headers };
    // For DELETE, Node would send a body without its length.
    if (body !== undefined && !isStream) headers["content-length"] = `${Buffer.byteLength(body)}`;
    const sent = request({ agent, host: url.hostname, port: url.port, method, path, headers });
    this.#sent = sent;
    sent.on("error", this.#onError).setTimeout(this.#silenceMs);
    // The request would report only the first timeout of its socket.
    sent.once("socket", (socket) => {
      const onTimeout = () => this.#onTimeout(sent, socket);
      socket.on("timeout", onTimeout);
      sent.once("close", () => socket.off("timeout", onTimeout));
    });
    sent.once("response", (response) => {
      const { statusCode = 0, headers: given } = (this.#received = response);
      // A master may refuse an upload before its end. Node then neither sends the rest nor closes the connection.
      response.once("end", () => void (sent.writableFinished || sent.destroy()));
      this.#resolve({ statusCode, headers: given, body: new ResponseBody(response) });
    });
    if (isStream) pipeline(body, sent, this.#onError);
    else sent.end(body);
    return sent;
  }

  /** A connection is also silent if this process is blocked, reads slowly, or has nothing to send yet. */
  #onTimeout(sent: ClientRequest, socket: Socket): void {
    const transferred = () => socket.bytesRead + socket.bytesWritten;
    const before = transferred();
    // Timers fire before the event loop polls for the data that has arrived while it was blocked.
    setImmediate(() => {
      if (sent.destroyed) return;
      const received = this.#received;
      // The body remains readable without the connection.
      if (received?.complete) return void socket.destroy();
      const isOwnDelay = received
        ? received.readableLength > 0
        : !sent.writableEnded && !sent.writableNeedDrain;
      if (isOwnDelay || transferred() > before) return void socket.setTimeout(this.#silenceMs);
      const error = new Error(`no data received for ${this.#silenceMs} ms`);
      this.fail(Object.assign(error, { wasOpen: true }));
    });
  }
}

/** Read it once, in one of these ways. Ending the iteration early closes the connection. */
export class ResponseBody implements AsyncIterable<Uint8Array> {
  readonly #response: IncomingMessage;

  constructor(response: IncomingMessage) {
    this.#response = response;
  }

  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    return this.#response[Symbol.asyncIterator]();
  }

  async bytes(): Promise<Buffer> {
    const chunks: Uint8Array[] = [];
    for await (const chunk of this) chunks.push(chunk);
    return Buffer.concat(chunks);
  }

  async text(): Promise<string> {
    return (await this.bytes()).toString();
  }

  async json(): Promise<unknown> {
    return JSON.parse(await this.text());
  }
}
