// Receives one HTTP response from undici's `dispatch`. Most responses are small and arrive in one piece, and
// need no Node stream.
//
// - A body that is read chunk by chunk, or not yet at all, pauses its connection at `bufferBytesMax`.
// - An abort fails the exchange at once, even while its connection is still opening.

import type { Dispatcher } from "undici";
import type { TransportResponse } from "../client/index.ts";
import { abortReason } from "../client/wait.ts";
import { defer } from "./deferred.ts";

type Controller = Dispatcher.DispatchController;
type Headers = Readonly<Record<string, string | string[] | undefined>>;

const bufferBytesMax = 64 * 1024;

export class Exchange implements Dispatcher.DispatchHandler {
  /** All fields of the response. It is empty until they have arrived. */
  headers: Headers = {};
  readonly #response = defer<TransportResponse>();
  readonly #signal: AbortSignal | undefined;
  #controller: Controller | undefined;
  #chunks: Buffer[] = [];
  /** How many more bytes may be buffered before the connection is paused. */
  #roomBytes = bufferBytesMax;
  #isOver = false;
  #error: Error | undefined;
  #wake: (() => void) | undefined;

  constructor(signal: AbortSignal | undefined) {
    this.#signal = signal;
    if (signal?.aborted) this.handleEvent();
    else signal?.addEventListener("abort", this);
  }

  /** Resolves when the headers have arrived. */
  get response(): Promise<TransportResponse> {
    return this.#response.promise;
  }

  /** False as long as no connection has taken the request, so that nobody can have seen it. */
  get wasSent(): boolean {
    return this.#controller !== undefined;
  }

  /** The signal calls this when it is aborted. */
  handleEvent(): void {
    if (this.#signal) this.#abort(abortReason(this.#signal));
  }

  onRequestStart(controller: Controller): void {
    this.#controller = controller;
    if (this.#error) controller.abort(this.#error);
  }

  onResponseStart(_controller: Controller, status: number, headers: Headers): void {
    // A proxy may send informational responses before the real one.
    if (status < 200) return;
    this.headers = headers;
    this.#response.resolve({
      status,
      header: (name) => {
        const value = headers[name];
        return Array.isArray(value) ? value[0] : value;
      },
      body: this,
      text: () => this.#whole((bytes) => bytes.toString()),
      bytes: () => this.#whole(ownBytes),
    });
  }

  onResponseData(controller: Controller, chunk: Buffer): void {
    // undici reports an empty chunk when it resumes.
    if (chunk.length === 0) return;
    this.#chunks.push(chunk);
    this.#roomBytes -= chunk.length;
    if (this.#roomBytes <= 0) controller.pause();
    this.#wake?.();
  }

  onResponseEnd(): void {
    this.#end(undefined);
  }

  onResponseError(_controller: Controller, error: Error): void {
    this.#end(error);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array, void, undefined> {
    try {
      for (;;) {
        this.#signal?.throwIfAborted();
        if (this.#chunks.length > 0) {
          const bytes = this.#take();
          this.#resume(bufferBytesMax);
          yield bytes;
        } else if (this.#error) throw this.#error;
        else if (this.#isOver) return;
        else await this.#changed();
      }
    } finally {
      if (!this.#isOver) this.#abort(new Error("the reader stopped before the end"));
    }
  }

  async #whole<T>(convert: (bytes: Buffer) => T): Promise<T> {
    this.#resume(Infinity);
    while (!this.#isOver) await this.#changed();
    if (this.#error) throw this.#error;
    return convert(this.#take());
  }

  #take(): Buffer {
    const chunks = this.#chunks;
    this.#chunks = [];
    return chunks.length === 1 && chunks[0] ? chunks[0] : Buffer.concat(chunks);
  }

  #resume(roomBytes: number): void {
    // After the end, the connection may belong to another request.
    if (this.#isOver) return;
    this.#roomBytes = roomBytes;
    this.#controller?.resume();
  }

  #changed(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve));
  }

  #abort(error: Error): void {
    this.#end(error);
    this.#controller?.abort(error);
  }

  #end(error: Error | undefined): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#error = error;
    this.#signal?.removeEventListener("abort", this);
    if (error) this.#response.reject(error);
    this.#wake?.();
  }
}

/** Returns a plain array with memory of its own. A Buffer may share its memory with unrelated data. */
function ownBytes(bytes: Buffer): Uint8Array {
  return bytes.length === bytes.buffer.byteLength
    ? new Uint8Array(bytes.buffer)
    : new Uint8Array(bytes);
}
