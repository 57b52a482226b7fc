// Sends the worker's HTTP requests to masters. Requests retry indefinitely, because masters may be
// unreachable for hours.
//
// The leader is tried first. Only its "not found" is final, since a standby may be behind. Transient failures
// are retried: connection errors, responses that are not a master's, 5xx, 429, and 401 during a token change.

import { Readable } from "node:stream";
import { delay, linkAbortController } from "../../lib/abort.ts";
import { backoffMs } from "../../lib/backoff.ts";
import { HttpPool } from "../../lib/http/pool.ts";
import type { HttpRequest } from "../../lib/http/request.ts";
import type { ResponseBody } from "../../lib/http/response-body.ts";
import { errorCharsMax, headOf } from "../../lib/http/exchange.ts";
import type { Log } from "../../lib/log.ts";
import type { Dialer } from "../../lib/tls/dialer.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { isSuccess, refusalIn } from "../../protocol/responses.ts";
import { idleMs } from "../../protocol/headers/own-headers.ts";

export interface MasterUrls {
  /** Where the leader is reached, if one is known. */
  leader(): string | undefined;
  /** All masters worth asking, the leader first. */
  all(): readonly string[];
}

export interface MasterHttpOptions {
  readonly urls: MasterUrls;
  readonly token: string | undefined;
  readonly dialer: Dialer;
  readonly log: Log;
}

export interface MasterRequest {
  readonly method: "GET" | "HEAD" | "PUT" | "POST";
  readonly path: string;
  readonly signal?: AbortSignal | undefined;
  readonly contentType?: string;
  readonly bytes?: number;
  /** Called again for each retry. */
  readonly body?: () => HttpRequest["body"];
  /** Skips standbys, because the request changes state or needs the latest data. */
  readonly leaderOnly?: boolean;
  /** Called for each 5xx response from the leader. It may throw a SkeinError to stop retrying. */
  readonly onFailed?: (failure: LeaderFailure) => void;
}

/** A 5xx response from the leader. */
export interface LeaderFailure {
  readonly status: number;
  readonly code: string;
  readonly detail: string;
}

export type MasterResponse<T> =
  | { readonly kind: "ok"; readonly value: T }
  /** A 404 or 410 from the leader. */
  | { readonly kind: "gone"; readonly message: string }
  /** Any other permanent 4xx. */
  | { readonly kind: "refused"; readonly status: number; readonly message: string };

/** The data is permanently unavailable. A body reader throws this, or a SkeinError, to stop retrying. */
export class GoneError extends Error {
  override readonly name = "GoneError";
}

const retry = { firstMs: 200, maxMs: 5_000 };
/** A request that transfers nothing for this long is aborted and retried. */
const silenceMs = 30_000;
const leaderPollMs = 50;
const chunkBytes = 256 * 1_024;
/** Without a reason, each abort would create a DOMException with a stack. */
const requestEnded = new Error("the request has ended");
const passing = new Set([401, 403, 408, 421, 425, 429]);

export class MasterHttp implements AsyncDisposable {
  readonly #o: MasterHttpOptions;
  readonly #http: HttpPool;
  /** The responses whose bodies are being read. */
  readonly #reading = new Set<ResponseBody>();
  #advances = 0;

  constructor(options: MasterHttpOptions) {
    this.#o = options;
    this.#http = new HttpPool(options.dialer, { connectionsMax: 8, idleMs });
  }

  /** A number that grows while requests advance. A failed request adds only what it has uploaded. */
  get advances(): number {
    return [...this.#reading].reduce((sum, body) => sum + body.receivedBytes, this.#advances);
  }

  /** Sends further requests on new connections. */
  renew(): void {
    this.#http.renew();
  }

  /** Retries until a response is final. Rejects on abort, or if a callback stops the retries. */
  async request<T>(
    request: MasterRequest,
    read: (body: ResponseBody) => Promise<T>,
  ): Promise<MasterResponse<T>> {
    for (let tries = 0; ; tries++) {
      request.signal?.throwIfAborted();
      const leader = this.#o.urls.leader();
      const urls = request.leaderOnly === true ? [leader] : this.#o.urls.all();
      for (const url of urls) {
        if (url === undefined) continue;
        const answer = await this.#ask(url, request, read, url === leader);
        if (answer) return answer;
        if (this.#isReplaced(leader)) break;
      }
      if (!this.#isReplaced(leader)) await delay(backoffMs(tries, retry), request.signal);
    }
  }

  #isReplaced(leader: string | undefined): boolean {
    return (this.#o.urls.leader() ?? leader) !== leader;
  }

  /**
   * Aborts a request as soon as another master leads. If the old leader's machine has died, the request would
   * otherwise wait for its whole timeout.
   */
  #whileSameLeader(url: string, parent: AbortSignal | undefined) {
    const leader = this.#o.urls.leader();
    const own = linkAbortController(parent);
    const timer = setInterval(() => {
      if (this.#isReplaced(leader) && this.#isReplaced(url))
        own.abort(new Error("the leader has changed"));
    }, leaderPollMs);
    const end = () => {
      clearInterval(timer);
      own.abort(requestEnded);
    };
    return { signal: own.signal, [Symbol.dispose]: end };
  }

  /** Tries one master once. Returns undefined if the request should be retried. */
  async #ask<T>(
    url: string,
    { method, path, signal, contentType, bytes, body, onFailed }: MasterRequest,
    read: (body: ResponseBody) => Promise<T>,
    leads: boolean,
  ): Promise<MasterResponse<T> | undefined> {
    const { token, log } = this.#o;
    const headers = {
      ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
      ...(contentType === undefined ? {} : { "content-type": contentType }),
      ...(bytes === undefined ? {} : { "content-length": String(bytes) }),
    };
    using watch = this.#whileSameLeader(url, signal);
    try {
      const response = await this.#http.request({
        origin: url,
        path,
        method,
        headers,
        signal: watch.signal,
        silenceMs,
        body: this.#counted(body?.()),
      });
      const head = headOf(response);
      if (isSuccess(head)) return { kind: "ok", value: await this.#read(response.body, read) };
      const [{ status }, text] = [head, await response.body.excerpt(errorCharsMax)];
      // Without a body, a master's error looks like a router's. The upload that follows tells them apart.
      if (method === "HEAD" && status < 500) return { kind: "gone", message: `status ${status}` };
      const { code, message: detail, hint } = refusalIn(head, text, path);
      const message = `${url} responded with ${status}: ${detail} ${hint}`;
      if (status >= 500 || passing.has(status)) {
        if (leads && status >= 500) onFailed?.({ status, code, detail });
        log.warn("master did not respond to a request", { path, status, message });
        return undefined;
      }
      const isGone = code === "not_found" || status === 410;
      if (!isGone) return { kind: "refused", status, message };
      return leads ? { kind: "gone", message } : undefined;
    } catch (error) {
      const isFinal = error instanceof GoneError || error instanceof SkeinError;
      if (signal?.aborted || isFinal) throw error;
      log.debug("request to a master failed", { url, path, error });
      return undefined;
    }
  }

  /** Converts a large buffer to a stream, because a single write would show no progress until it finished. */
  #counted(given: HttpRequest["body"]): HttpRequest["body"] {
    const isLarge = given instanceof Uint8Array && given.length > chunkBytes;
    const body = isLarge ? Readable.from(chunksOf(given), { highWaterMark: 1 }) : given;
    if (!(body instanceof Readable)) return body;
    // A listener would otherwise start the flow before the request reads.
    return body.pause().on("data", (chunk: Uint8Array) => (this.#advances += chunk.length));
  }

  async #read<T>(body: ResponseBody, read: (body: ResponseBody) => Promise<T>): Promise<T> {
    this.#reading.add(body);
    try {
      return await read(body);
    } finally {
      this.#reading.delete(body);
      this.#advances += body.receivedBytes + 1;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#http.destroy();
  }
}

function* chunksOf(bytes: Uint8Array): Iterable<Uint8Array> {
  for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
}
