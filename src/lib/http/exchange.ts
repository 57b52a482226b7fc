// Sends one HTTP request on a connection, and receives its response.
//
// - An abort fails it immediately, even while it waits for a connection.
// - An aborted `fresh` request leaves its connection open for the response, so that the next one needs no handshake.
// - A server may respond before it has read the request. The upload ends with that response.
// - It closes its connection unless both messages are complete, so no request ever gets the rest of another.

import type { Socket } from "node:net";
import { Readable } from "node:stream";
import { setImmediate } from "node:timers";
import { toError } from "../abort.ts";
import { dialMs } from "../tls/opening.ts";
import type { Connection, ConnectionUser } from "./connection.ts";
import { declaredLength, encodeHead, isStream, wrongLength } from "./request.ts";
import type { HttpHeaders, HttpRequest, Phase } from "./request.ts";
import { ResponseBody } from "./response-body.ts";
import type { Parsed, ResponseHead } from "./response-parser.ts";

export interface HttpResponse {
  readonly statusCode: number;
  readonly headers: HttpHeaders;
  readonly body: ResponseBody;
  /** After an accepted upgrade, the caller owns this socket, which is paused. */
  readonly socket: Socket | undefined;
}

export class Exchange implements ConnectionUser {
  /** Resolves when the head of the response has arrived. */
  readonly response: Promise<HttpResponse>;
  isOver = false;
  /** Whether its connection broke or fell silent. */
  isLost = false;
  readonly #request: HttpRequest;
  readonly #body: ResponseBody;
  #head = "";
  #resolve: (response: HttpResponse) => void = () => {};
  #reject: (error: Error) => void = () => {};
  #release = () => {};
  #connection: Connection | undefined;
  #phase: Phase | undefined;
  #silenceMs: number | undefined;
  #isWritten = false;
  #awaitsSource = false;
  #isAbandoned = false;

  constructor(request: HttpRequest, host: string) {
    const { body, signal } = request;
    this.#request = request;
    this.#body = new ResponseBody(this, signal);
    this.response = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    // A file may fail to open while the request waits for a connection, and that unhandled error would crash the
    // process.
    if (body instanceof Readable) body.on("error", (error) => this.fail(error));
    try {
      signal?.throwIfAborted();
      signal?.addEventListener("abort", this.#abort);
      this.#head = encodeHead(request, host);
    } catch (error) {
      this.fail(error);
    }
  }

  /** Resolves when the connection is free, upgraded or closed. */
  run(connection: Connection): Promise<void> {
    if (this.isOver) return Promise.resolve();
    const { method, headers, body, onSend } = this.#request;
    const { socket } = connection;
    const released = new Promise<void>((resolve) => (this.#release = resolve));
    this.#connection = connection;
    connection.begin(this, method === "HEAD");
    onSend?.();
    socket.cork();
    socket.write(this.#head, "latin1");
    if (!isStream(body)) this.#finishRequest(socket, body ?? "");
    else if (headers?.["expect"] === undefined) void this.#upload(connection, body);
    else this.#enter("continue");
    socket.uncork();
    return released;
  }

  fail(reason: unknown): void {
    if (this.isOver) return;
    const error = toError(reason);
    this.#connection?.destroy();
    this.#end(error);
    this.#reject(error);
  }

  readonly #abort = (): void => {
    const { fresh, signal } = this.#request;
    if (!fresh || this.#phase !== "head") return this.fail(signal?.reason);
    this.#isAbandoned = true;
    this.#silenceMs = dialMs;
    this.#connection?.socket.setTimeout(dialMs).unref();
    this.#reject(toError(signal?.reason));
  };

  resume(): void {
    this.#connection?.socket.resume();
  }

  onResponse({ interim, head, body, isComplete, rest }: Parsed): void {
    const connection = this.#connection;
    if (!connection) return;
    const source = this.#request.body;
    // The response may be an endless stream, which no caller would read.
    if (this.#isAbandoned && head && !isComplete) return this.fail(this.#request.signal?.reason);
    if (head?.status === 101) return this.#upgrade(connection, head, rest);
    const mayUpload = this.#phase === "continue" && interim?.some(({ status }) => status === 100);
    if (mayUpload && !isComplete && isStream(source)) void this.#upload(connection, source);
    if (head) {
      const isUnavailable = head.status >= 502 && head.status <= 504;
      connection.unavailable = isUnavailable ? connection.unavailable + 1 : 0;
      this.#respond(head, undefined);
    }
    if (body && !this.#body.push(body)) connection.socket.pause();
    if (!isComplete) return;
    if (this.#isWritten && !connection.socket.writableNeedDrain && !rest) connection.finish();
    else connection.destroy();
    this.#end(undefined);
  }

  onBroken(fault: string | undefined): void {
    if (fault !== undefined)
      return this.fail(new Error(`the response is not valid HTTP: ${fault}`));
    const closed = Object.assign(new Error("the connection was closed"), { code: "ECONNRESET" });
    const wasReused = this.#connection?.idleSince !== 0;
    this.isLost = true;
    this.fail(Object.assign(this.#connection?.socket.errored ?? closed, { wasReused }));
  }

  /** A connection is also silent if this process is blocked, reads slowly, or has nothing to send yet. */
  onTimeout(socket: Socket): void {
    const transferred = () => socket.bytesRead + socket.bytesWritten;
    const [before, phase] = [transferred(), this.#phase];
    // Timers fire before the event loop polls for the data that has arrived while it was blocked.
    setImmediate(() => {
      if (this.isOver) return;
      const isOwnDelay = this.#awaitsSource || socket.isPaused();
      const hasMoved = transferred() > before || this.#phase !== phase;
      if (isOwnDelay || hasMoved) return void socket.setTimeout(this.#silenceMs ?? 0);
      const error = new Error(`no data received for ${this.#silenceMs} ms`);
      this.isLost = true;
      this.fail(Object.assign(error, { wasOpen: true }));
    });
  }

  /** Never rejects. */
  async #upload(connection: Connection, source: AsyncIterable<Uint8Array>): Promise<void> {
    const length = declaredLength(this.#request);
    let sentBytes = 0;
    try {
      this.#enter("upload");
      this.#awaitsSource = true;
      for await (const chunk of source) {
        this.#awaitsSource = false;
        sentBytes += Buffer.byteLength(chunk);
        if (sentBytes > (length ?? Infinity)) throw wrongLength();
        // The wait for each write lets the source reuse its buffer.
        await writeChunk(connection.socket, chunk, length === undefined);
        if (this.isOver || !connection.takesBytes) return;
        this.#awaitsSource = true;
      }
      this.#awaitsSource = false;
      if (sentBytes < (length ?? 0)) throw wrongLength();
      this.#finishRequest(connection.socket, length === undefined ? "0\r\n\r\n" : "");
    } catch (error) {
      this.fail(error);
    }
  }

  #finishRequest(socket: Socket, last: string | Uint8Array): void {
    if (last.length > 0) socket.write(last);
    this.#isWritten = true;
    if (this.#phase !== "body") this.#enter("head");
  }

  #enter(phase: Phase): void {
    const ms = this.#request.silenceMsIn?.[phase] ?? this.#request.silenceMs ?? 0;
    if (ms !== this.#silenceMs) this.#connection?.socket.setTimeout(ms);
    this.#phase = phase;
    this.#silenceMs = ms;
  }

  #upgrade(connection: Connection, head: ResponseHead, rest: Buffer | undefined): void {
    if (!this.#request.headers?.["upgrade"]) return this.onBroken("no upgrade was requested");
    const socket = connection.detach();
    if (rest) socket.unshift(rest);
    this.#respond(head, socket);
    this.#end(undefined);
  }

  #respond({ status, names, fields }: ResponseHead, socket: Socket | undefined): void {
    const headers: Record<string, string | string[] | undefined> = Object.create(null);
    for (const [n, name] of names.entries()) {
      const [earlier, value = ""] = [headers[name], fields[2 * n + 1]];
      headers[name] = earlier === undefined ? value : [earlier, value].flat();
    }
    this.#enter("body");
    this.#resolve({ statusCode: status, headers, body: this.#body, socket });
  }

  #end(error: Error | undefined): void {
    const { body, signal } = this.#request;
    this.isOver = true;
    this.#connection = undefined;
    signal?.removeEventListener("abort", this.#abort);
    if (body instanceof Readable) body.destroy();
    this.#release();
    this.#body.end(error);
  }
}

/** Also resolves if the write fails, because the reading side reports that. */
function writeChunk(socket: Socket, chunk: Uint8Array, isChunked: boolean): Promise<unknown> {
  return new Promise((resolve) => {
    const size = Buffer.byteLength(chunk);
    // A chunk of size 0 would end the body.
    if (size === 0) return resolve(undefined);
    if (!isChunked) return void socket.write(chunk, resolve);
    socket.cork();
    socket.write(`${size.toString(16)}\r\n`);
    socket.write(chunk);
    socket.write("\r\n", resolve);
    socket.uncork();
  });
}

/** The head of a response in the form that other HTTP clients have too. */
export function headOf({ statusCode, headers }: HttpResponse) {
  const header = (name: string): string | undefined => {
    const value = headers[name];
    return Array.isArray(value) ? value[0] : value;
  };
  return { status: statusCode, header };
}

/** No error response of Skein is longer, and a router's error page need not be read completely. */
export const errorCharsMax = 65_536;
