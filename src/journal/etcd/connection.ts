// One HTTP/2 connection to one etcd member, and gRPC calls over it.
//
// - A call is sent once and never retried (J6).
// - Every call ends by its time limit, regardless of the peer.
// - A failed connection is never reused. `ended` resolves, and every call on it fails.

import { connect, constants, type ClientHttp2Session, type ClientHttp2Stream } from "node:http2";
import type { IncomingHttpHeaders } from "node:http2";
import type { SecureContextOptions } from "node:tls";
import { asError } from "../../lib/as-error.ts";
import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { EngineUnavailable } from "../unavailable.ts";
import { etcdError } from "./errors.ts";
import { GrpcFrameReader, frame } from "./frames.ts";

export interface EtcdConnectionOptions {
  /** Like "http://host:2379". */
  readonly endpoint: string;
  readonly tls: SecureContextOptions | undefined;
  readonly clock: Clock;
}

export interface GrpcCallOptions {
  readonly limitMs: number;
  readonly token?: string | undefined;
}

export interface GrpcStreamOptions {
  readonly token?: string | undefined;
  readonly onMessage: (message: Buffer) => void;
  /** Called exactly once, however the stream ends. */
  readonly onEnd: (error: Error) => void;
}

/** The receive window, large enough for a page of batches. */
const windowBytes = 8 * 1024 * 1024;
/** In MB: Node's default of 10 would refuse calls beside one large page. */
const maxSessionMemory = 128;
/** The longest timeout of any call, which is that of a compaction. */
const retireMs = 60_000;

export class EtcdConnection {
  readonly endpoint: string;
  /** Resolves with the reason once the connection accepts no more calls. */
  readonly ended: Promise<Error>;
  /** Resolves once the session has fully closed. */
  readonly closed: Promise<void>;
  readonly #session: ClientHttp2Session;
  readonly #clock: Clock;
  #end: (error: Error) => void = () => {};
  #reason: Error | undefined;

  constructor({ endpoint, tls, clock }: EtcdConnectionOptions) {
    this.endpoint = endpoint;
    this.#clock = clock;
    this.ended = new Promise((resolve) => {
      this.#end = resolve;
    });
    const settings = { enablePush: false, initialWindowSize: windowBytes };
    // Verification is explicit, because NODE_TLS_REJECT_UNAUTHORIZED=0 would otherwise let anyone impersonate etcd.
    const checked = { ...tls, rejectUnauthorized: true };
    this.#session = connect(endpoint, { ...checked, settings, maxSessionMemory });
    this.closed = new Promise((resolve) => this.#session.once("close", () => resolve()));
    this.#session.on("connect", () => {
      // A socket keeps connecting after its session was destroyed, and succeeds when a network partition heals.
      if (!this.#session.destroyed) this.#session.setLocalWindowSize(windowBytes);
    });
    this.#session.on("error", (error) => this.destroy(error));
    this.#session.on("goaway", () => this.#over(new Error("the member is closing connections")));
    this.#session.on("close", () => this.#over(new Error("the connection was closed")));
  }

  get isOpen(): boolean {
    return this.#reason === undefined;
  }

  /** Makes a unary call. Rejects with `EngineUnavailable`, `EtcdRefusal` or a halt. */
  call(method: string, message: Uint8Array, options: GrpcCallOptions): Promise<Buffer> {
    const { limitMs, token } = options;
    return new Promise((resolve, reject) => {
      let answer: Buffer | undefined;
      const stream = this.#request(method, token, {
        limitMs,
        onMessage: (one) => (answer ??= one),
        onEnd: (error) => {
          cancel();
          if (error) reject(error);
          else if (answer) resolve(answer);
          else reject(this.#unavailable("the response is empty"));
        },
      });
      const cancel = stream ? this.#limit(stream, limitMs) : () => {};
      stream?.end(frame(message));
    });
  }

  /** Opens a response stream. Returns a function that cancels it. */
  stream(method: string, message: Uint8Array, options: GrpcStreamOptions): () => void {
    const { token, onMessage, onEnd } = options;
    const stream = this.#request(method, token, {
      onMessage,
      onEnd: (error) => onEnd(error ?? this.#unavailable("the stream was closed")),
    });
    stream?.write(frame(message));
    return () => stream?.close(constants.NGHTTP2_CANCEL);
  }

  /** Refuses new calls and closes once the calls in flight have ended, or after `retireMs`. */
  retire(): void {
    this.#over(new Error("switched to another member"));
    this.#session.close();
    this.#clock.after(retireMs, () => this.#session.destroy());
  }

  destroy(error: Error): void {
    this.#over(error);
    this.#session.destroy();
  }

  #over(error: Error): void {
    this.#reason ??= error;
    this.#end(this.#reason);
  }

  #request(method: string, token: string | undefined, exchange: Exchange) {
    try {
      if (this.#reason) throw this.#reason;
      const stream = this.#session.request(headersOf(method, token, exchange.limitMs));
      new Reply(stream, exchange, (why, cause) => this.#unavailable(why, cause));
      return stream;
    } catch (error) {
      const failed = this.#unavailable("the connection is closed", error);
      queueMicrotask(() => exchange.onEnd(failed));
      return undefined;
    }
  }

  /**
   * Enforces a call's time limit. If this process was busy, the response may be waiting unread in the socket
   * when the timer fires. `setImmediate` lets the event loop poll the sockets first.
   */
  #limit(stream: ClientHttp2Stream, limitMs: number): CancelTimer {
    return this.#clock.after(limitMs, () =>
      setImmediate(() => {
        const late = this.#unavailable(`no response within ${Math.round(limitMs)} ms`);
        stream.destroy(late);
      }),
    );
  }

  #unavailable(why: string, given?: unknown): EngineUnavailable {
    const cause = rootOf(this.#reason ?? given);
    const detail = cause === undefined ? "" : ` (${asError(cause).message})`;
    return new EngineUnavailable(`${this.endpoint}: ${why}${detail}`, { cause });
  }
}

/** Unwraps the connection error, which Node reports only as the cause of a cancelled stream. */
function rootOf(error: unknown): unknown {
  const wraps =
    error instanceof Error && "code" in error && error.code === "ERR_HTTP2_STREAM_CANCEL";
  return wraps ? (error.cause ?? error) : error;
}

interface Exchange {
  readonly limitMs?: number;
  readonly onMessage: (message: Buffer) => void;
  /** Called exactly once, without an error if etcd reports success. */
  readonly onEnd: (error: Error | undefined) => void;
}

/** The peer speaks HTTP/2, but it is not etcd. */
export class NotGrpc extends EngineUnavailable {}

type Unavailable = (why: string, cause?: unknown) => EngineUnavailable;

/** Reads one reply: headers, messages, and a status in the headers or after the last message. */
class Reply {
  readonly #exchange: Exchange;
  readonly #unavailable: Unavailable;
  readonly #frames = new GrpcFrameReader();
  #status: string | undefined;
  #message = "";
  #settled = false;

  constructor(stream: ClientHttp2Stream, exchange: Exchange, unavailable: Unavailable) {
    this.#exchange = exchange;
    this.#unavailable = unavailable;
    stream.on("response", (headers) => {
      const type = headers["content-type"] ?? "";
      if (headers[":status"] !== 200 || !type.startsWith("application/grpc")) {
        const { message, cause } = unavailable(
          `responded with HTTP ${headers[":status"]}, not gRPC`,
        );
        this.#settle(new NotGrpc(message, { cause }));
        stream.close(constants.NGHTTP2_CANCEL);
      } else this.#readStatus(headers);
    });
    stream.on("trailers", (headers) => this.#readStatus(headers));
    stream.on("data", (chunk: Buffer) => {
      try {
        for (const message of this.#frames.push(chunk)) this.#exchange.onMessage(message);
      } catch (error) {
        stream.destroy(asError(error));
      }
    });
    stream.on("end", () => {
      if (this.#status !== undefined) this.#settle(undefined);
    });
    stream.on("error", (error: Error) =>
      this.#settle(
        error instanceof EngineUnavailable ? error : unavailable("the call was interrupted", error),
      ),
    );
    stream.on("close", () => this.#settle(undefined));
  }

  #readStatus(headers: IncomingHttpHeaders): void {
    const status = headers["grpc-status"];
    if (status === undefined) return;
    this.#status = String(status);
    this.#message = decodeMessage(String(headers["grpc-message"] ?? ""));
  }

  #settle(error: Error | undefined): void {
    if (this.#settled) return;
    this.#settled = true;
    this.#exchange.onEnd(error ?? this.#outcome());
  }

  #outcome(): Error | undefined {
    if (this.#status === undefined) return this.#unavailable("the call was interrupted");
    return this.#status === "0" ? undefined : etcdError(Number(this.#status), this.#message);
  }
}

function headersOf(method: string, token: string | undefined, limitMs: number | undefined) {
  return {
    ":method": "POST",
    ":path": method,
    "content-type": "application/grpc",
    te: "trailers",
    // An endless stream asks etcd to fail it when the member loses its leader.
    ...(limitMs === undefined
      ? { hasleader: "true" }
      : { "grpc-timeout": `${Math.max(1, Math.ceil(limitMs))}m` }),
    ...(token !== undefined && { token }),
  };
}

function decodeMessage(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // A stray percent sign in an error message should not cause another error.
  }
}
