// The interface for sending one HTTP request, so that Node can use its sockets, browsers fetch, and tests a fake.
//
// - A transport sends a request once. Retrying is up to the caller (calls.ts). It follows no redirect.
// - It rejects if there is no response, and the body throws if the response is cut off.
// - It gives up after `silenceMs` without data, both before and during the response.
// - If an address must not get the token, it sends nothing and rejects with a refusal (see `asRefusal`).

import { parseToken } from "../protocol/access/token.ts";
import { SkeinError } from "../protocol/errors.ts";
import { withUserAgent } from "../protocol/headers/own-headers.ts";
import { isSuccess, refusalIn } from "../protocol/responses.ts";

export interface TransportRequest {
  readonly method: string;
  /** Absolute: http://host:port/v1/… */
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | string | undefined;
  /** A body of any size, in place of `body`. If it throws, the request must not end as complete. */
  readonly stream?: AsyncIterable<Uint8Array> | undefined;
  readonly signal: AbortSignal | undefined;
  /** The longest wait for the start of the response or for its next chunk. */
  readonly silenceMs: number;
  /** A transport that cannot keep requests in order ignores this. */
  readonly order?: RequestOrder | undefined;
  /** The open connections may be dead, so a transport that can choose sends this on a new one. */
  readonly fresh?: boolean | undefined;
  /** A transport that has no timer of its own ignores this. */
  readonly alarm?: Alarm | undefined;
}

/** Lets a transport use one timer for all its requests, so that the caller needs no timer per request. */
export interface Alarm {
  readonly ms: number;
  /** The `callTimeout` of the call, if it has one. */
  readonly callMs?: number | undefined;
  /** A transport sets this before it returns, to promise that it calls `ring` after `ms` without a response. */
  isShared: boolean;
  ring(): void;
}

/** Lets a sender have several requests in flight, on a transport that keeps them in order. */
export interface RequestOrder {
  /** The id of a request in flight that this one must not overtake. The sender clears it when that has ended. */
  after: number | undefined;
  /** The transport calls this once it has sent the request in such a way that another can follow it. */
  readonly onSent: (id: number) => void;
  /** Returns the body for a duplicate, which may take effect even if the first try is rejected. */
  readonly nextBody?: (() => string) | undefined;
  /** Called with the error of each duplicate that has failed without deciding the request. */
  readonly onDuplicateFailed?: ((error: SkeinError) => void) | undefined;
}

export interface TransportResponse {
  readonly status: number;
  header(name: string): string | undefined;
  /** Read only one of `body`, `text`, and `bytes`, once. Ending the iteration early closes the connection. */
  readonly body: AsyncIterable<Uint8Array>;
  text(): Promise<string>;
  bytes(): Promise<Uint8Array>;
}

/** Sends a client's HTTP requests. */
export interface Transport {
  (request: TransportRequest): Promise<TransportResponse>;
  /**
   * Sends on a dedicated connection, so that a master can be probed while all other connections to it are
   * busy. Without this, a silent master is detected only after `silenceMs`.
   */
  readonly aside?: Transport;
}

/**
 * Sends with the platform's `fetch`, for browsers and other runtimes. In Node, `fetch` doubles a call's
 * latency, so the SDK has its own transport.
 */
export const fetchTransport: Transport = async (request) => {
  const token = request.headers["authorization"]?.replace("Bearer ", "").trim();
  if (token !== undefined) checkFetchMayCarry(token, new URL(request.url));
  return sendByFetch(request, {});
};

function checkFetchMayCarry(token: string, { protocol, hostname, origin }: URL): void {
  if (parseToken(token)?.pin !== undefined) {
    const message = "This token has a pin, which fetch cannot verify. The token was not sent.";
    throw new SkeinError("usage", message, {
      hint: 'Use `(await connect()).client` from "skein", or a token from `skein token create --via URL`.',
    });
  }
  if (protocol === "https:" || /^((.+\.)?localhost|127(\.\d+){3}|\[::1\])$/.test(hostname)) return;
  // This layer has no types for Node, and browsers have no `process`.
  const { process } = globalThis as { process?: { env?: Record<string, string | undefined> } };
  if (process?.env?.["SKEIN_ALLOW_PLAIN_HTTP"] === "1") return;
  const message = `${origin} is not a loopback address, and plain HTTP would expose the token. The token was not sent.`;
  throw new SkeinError("usage", message, {
    hint: "Use https. If your own tunnel protects this connection, set SKEIN_ALLOW_PLAIN_HTTP=1.",
  });
}

/** A refusal is any error with a `hint` and the `code` "other_cluster", "usage" or "forbidden". */
export function asRefusal(error: unknown): SkeinError | undefined {
  if (!(error instanceof Error && "code" in error && "hint" in error)) return undefined;
  const { code } = error;
  if (code !== "other_cluster" && code !== "usage" && code !== "forbidden") return undefined;
  return new SkeinError(code, error.message, { hint: String(error.hint) });
}

/** A slow master needs other advice than one that cannot be reached. */
export const slowMasterHint =
  "The connection was open, so the master may only be overloaded or paused. Check the load on its machine, and retry.";

/** Whether a transport gave up on an open connection. */
export function isSilence(error: unknown): boolean {
  return error instanceof Error && "wasOpen" in error && error.wasOpen === true;
}

/** A fetch transport for web pages. It sends cookies, even cross-origin, and calls `headers` per request. */
export function pageTransport(headers: () => Readonly<Record<string, string>>): Transport {
  return (request) =>
    sendByFetch(
      { ...request, headers: { ...request.headers, ...headers() } },
      { credentials: "include" },
    );
}

async function sendByFetch(
  request: TransportRequest,
  more: RequestInit,
): Promise<TransportResponse> {
  const { method, url, headers } = request;
  const watch = watchSilence(request);
  try {
    const response = await fetch(url, {
      method,
      headers: withUserAgent(headers),
      redirect: "manual",
      // Copy the bytes, because fetch does not accept shared memory.
      body: typeof request.body === "string" ? request.body : (request.body?.slice() ?? null),
      ...(request.stream && streamedBody(request.stream, watch)),
      signal: watch.signal,
      ...more,
    });
    const body = readBody(response, watch);
    return {
      status: response.status,
      header: (name) => response.headers.get(name) ?? undefined,
      body,
      bytes: () => collect(body),
      text: async () => new TextDecoder().decode(await collect(body)),
    };
  } catch (error) {
    watch.end();
    throw error;
  }
}

function streamedBody(source: AsyncIterable<Uint8Array>, watch: SilenceWatch) {
  const chunks = source[Symbol.asyncIterator]();
  const body = new ReadableStream<Uint8Array>({
    pull: async (controller) => {
      const next = await chunks.next();
      if (next.done) return controller.close();
      watch.heard();
      controller.enqueue(next.value);
    },
    cancel: async () => void (await chunks.return?.()),
  });
  // To be able to follow a redirect, fetch would keep the whole body in memory.
  return { body, duplex: "half", redirect: "error" } as const;
}

interface SilenceWatch {
  readonly signal: AbortSignal;
  heard(): void;
  end(): void;
}

function watchSilence({ signal, silenceMs }: TransportRequest): SilenceWatch {
  const controller = new AbortController();
  const follow = () => controller.abort(signal?.reason);
  const give = () => controller.abort(new Error(`no data received for ${silenceMs} ms`));
  let isOver = false;
  let timer = setTimeout(give, silenceMs);
  if (signal?.aborted) follow();
  signal?.addEventListener("abort", follow, { once: true });
  return {
    signal: controller.signal,
    heard: () => {
      if (isOver) return;
      clearTimeout(timer);
      timer = setTimeout(give, silenceMs);
    },
    end: () => {
      isOver = true;
      clearTimeout(timer);
      signal?.removeEventListener("abort", follow);
    },
  };
}

async function* readBody(response: Response, watch: SilenceWatch): AsyncGenerator<Uint8Array> {
  const reader = response.body?.getReader();
  try {
    while (reader) {
      watch.heard();
      const { done, value } = await reader.read();
      if (done) return;
      yield value;
    }
  } finally {
    watch.end();
    // The reader may be in an error state already; there is nothing left to report.
    await reader?.cancel().catch(() => {});
  }
}

/** All bytes of a body. */
export async function collect(body: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of body) {
    chunks.push(chunk);
    size += chunk.length;
  }
  const all = new Uint8Array(size);
  let offset = 0;
  for (const chunk of chunks) {
    all.set(chunk, offset);
    offset += chunk.length;
  }
  return all;
}

/**
 * For a transport that wraps another, and must know whether a master was reached. Only the `text` of a refusal can be
 * read, but more than once.
 * @throws ForeignResponse
 */
export async function onlyFromMaster(response: TransportResponse): Promise<TransportResponse> {
  if (isSuccess(response)) return response;
  const text = await response.text();
  refusalIn(response, text);
  return { ...response, text: async () => text };
}
