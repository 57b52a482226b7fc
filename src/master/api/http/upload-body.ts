// Reads a request body of any size as a stream.
//
// - A client that sends `Expect: 100-continue`, as curl does, sends nothing before the handler reads.
// - An upload may take any time, as long as bytes keep coming.
// - A client that is refused half-way still gets to read why.

import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Clock } from "../../../lib/clock.ts";
import { IdleTimer } from "../../../lib/deadline.ts";
import { noteDroppedBuffer } from "../../../lib/forced-gc.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { lingerAfter } from "./lingering-close.ts";

const silenceMs = 20 * 60_000;

const uploading = new WeakSet<Socket>();
const waiting = new WeakSet<IncomingMessage>();

/** Answers `Expect: 100-continue` at once, except for the routes that use `UploadBody`. */
export function continueUnlessUpload(request: IncomingMessage, response: ServerResponse): void {
  if (/^\/v1\/(data\/|payloads($|[/?]))/.test(request.url ?? "")) waiting.add(request);
  else response.writeContinue();
}

export function isUploading(socket: Socket): boolean {
  return uploading.has(socket);
}

export class UploadBody implements AsyncIterable<Uint8Array>, Disposable {
  /** Undefined for a chunked body. */
  readonly size: number | undefined;
  readonly #response: ServerResponse;
  readonly #socket: Socket;
  readonly #traffic: { receivedBytes: number };
  readonly #clock: Clock;
  #silence: IdleTimer | undefined;

  constructor(response: ServerResponse, traffic: { receivedBytes: number }, clock: Clock) {
    const length = response.req.headers["content-length"];
    this.size = length === undefined ? undefined : Number(length);
    this.#response = response;
    this.#socket = response.req.socket;
    this.#traffic = traffic;
    this.#clock = clock;
    uploading.add(this.#socket);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    const request = this.#response.req;
    if (waiting.delete(request)) this.#response.writeContinue();
    this.#silence = new IdleTimer(this.#clock, silenceMs, () => request.destroy());
    try {
      // Stopping early keeps the connection open, so an error response can still be sent.
      const pieces: AsyncIterable<Uint8Array> = request.iterator({ destroyOnReturn: false });
      for await (const piece of pieces) {
        this.#silence.refresh();
        this.#traffic.receivedBytes += piece.length;
        yield piece;
        noteDroppedBuffer(piece);
      }
    } catch (cause) {
      throw new SkeinError("bad_request", "The upload was interrupted.", { cause });
    } finally {
      this.#silence.stop();
    }
  }

  [Symbol.dispose](): void {
    this.#silence?.stop();
    uploading.delete(this.#socket);
    if (!this.#response.req.complete) lingerAfter(this.#response);
  }
}
