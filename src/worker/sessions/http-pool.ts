// A worker's pooled HTTP connections to masters. It uses Node's own client, because a hosted worker shares its process
// with an application, and importing undici would set that application's global dispatcher.
//
// A router may forget an idle connection, and an address may change, without a word to either side. A request
// on such a connection waits for its whole timeout. So the pool keeps no connection that may have gone stale.

import { setMaxListeners } from "node:events";
import { Agent, type ClientRequest, type IncomingMessage, request } from "node:http";
import { pipeline } from "node:stream";
import { asError } from "../../lib/as-error.ts";
import { Semaphore } from "../../lib/semaphore.ts";
import type { Dialer } from "../../lib/tls/dialer.ts";

interface PoolOptions {
  /** The maximum number of connections to one master. */
  readonly connections: number;
  /** A request that transfers nothing for this long fails. */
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
  readonly #open = new Set<ClientRequest>();
  #origins = new Map<string, Origin>();

  constructor(dialer: Dialer, options: PoolOptions) {
    setMaxListeners(0, this.#ending.signal);
    this.#dialer = dialer;
    this.#options = options;
  }

  /** An abort rejects immediately, even while the request waits for a connection. */
  request(asked: PoolRequest): Promise<PoolResponse> {
    return new Promise((resolve, reject) => {
      const { signal } = asked;
      signal?.throwIfAborted();
      const origin = this.#originOf(asked.origin);
      let sent: ClientRequest | undefined;
      let received: IncomingMessage | undefined;
      const fail = (error: Error) => {
        reject(error);
        (received ?? sent)?.destroy(error);
      };
      const abort = () => fail(asError(signal?.reason));
      const exchange = (done: () => void) => {
        (signal?.aborted ? signal : this.#ending.signal).throwIfAborted();
        sent = this.#send(origin, asked, fail).once("close", done);
        sent.once("response", (response) => {
          const { statusCode = 0, headers } = (received = response);
          resolve({ statusCode, headers, body: new ResponseBody(response) });
        });
      };
      signal?.addEventListener("abort", abort);
      void origin.permits
        .run(() => new Promise<void>(exchange))
        .catch(reject)
        .finally(() => signal?.removeEventListener("abort", abort));
    });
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

  #send({ url, agent }: Origin, asked: PoolRequest, fail: (error: Error) => void): ClientRequest {
    const { method, path, body, silenceMs = this.#options.silenceMs } = asked;
    const isStream = typeof body === "object" && !ArrayBuffer.isView(body);
    const headers: Record<string, string> = { host: url.host, ...asked.headers };
    // For DELETE, Node would send a body without its length.
    if (body !== undefined && !isStream) headers["content-length"] = `${Buffer.byteLength(body)}`;
    const sent = request({ agent, host: url.hostname, port: url.port, method, path, headers });
    this.#open.add(sent);
    sent.once("close", () => this.#open.delete(sent));
    // After a response has begun, its body reports the error, unless it is complete.
    sent.on("error", (error) => void (sent.listenerCount("response") > 0 && fail(error)));
    sent.setTimeout(silenceMs, () =>
      fail(Object.assign(new Error(`no data received for ${silenceMs} ms`), { wasOpen: true })),
    );
    if (isStream) pipeline(body, sent, (error) => error && sent.emit("error", error));
    else sent.end(body);
    return sent;
  }

  /** Sends further requests on new connections. Those in flight continue, because they may merely be slow. */
  renew(): void {
    // The connections of the old agents close once they are idle.
    this.#origins = new Map();
  }

  destroy(): void {
    this.#ending.abort(new Error("the connections were closed"));
    for (const sent of this.#open) sent.destroy(asError(this.#ending.signal.reason));
    for (const { agent } of this.#origins.values()) agent.destroy();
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
