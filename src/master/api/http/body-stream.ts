// A streamed response body that handles back-pressure and readers that disconnect.
//
// - `write` resolves when more may be written, so nothing piles up beyond the socket's buffer.
// - The response is never corked. Callers join their chunks before writing them.

import type { ServerResponse } from "node:http";

/** Thrown by a write after the reader has disconnected. */
export class ReaderGone extends Error {
  override readonly name = "ReaderGone";
}

/** What a stream of lines needs of its response, which may also be on a link. */
export type LineSink = Pick<BodyStream, "over" | "waiting" | "pushText" | "drained" | "onStop">;

export class BodyStream {
  readonly #response: ServerResponse;
  readonly #writeHead: () => void;
  readonly #onStop = new Set<() => void>();
  #signal: AbortSignal | undefined;
  #over = false;
  #begun = false;

  constructor(response: ServerResponse, writeHead: () => void) {
    this.#response = response;
    this.#writeHead = writeHead;
    // If the reader left while the handler was still working, "close" has already fired.
    if (response.destroyed) this.stop();
    else response.on("close", () => this.stop());
  }

  get over(): boolean {
    return this.#over;
  }

  /** Aborts when the reader disconnects, the master stops, or the response is over. */
  get signal(): AbortSignal {
    if (this.#signal) return this.#signal;
    const stop = new AbortController();
    this.onStop(() => stop.abort(new ReaderGone("the reader has disconnected")));
    return (this.#signal = stop.signal);
  }

  /** The number of bytes buffered in this process. */
  get waiting(): number {
    return this.#response.writableLength;
  }

  write(bytes: Uint8Array): Promise<void> | undefined {
    return this.push(bytes) ? undefined : this.drained();
  }

  /** Writes without waiting, so the caller must watch `waiting`. Returns false when the buffer is full. */
  push(bytes: Uint8Array): boolean {
    if (this.#over) throw new ReaderGone("the reader has disconnected");
    this.#head();
    return bytes.length === 0 || this.#response.write(bytes);
  }

  pushText(text: string): void {
    this.push(Buffer.from(text));
  }

  /** Call this only while bytes are buffered. Rejects if the reader disconnects. */
  drained(): Promise<void> {
    return new Promise((resolve, reject) => {
      const done = () => {
        this.#response.off("drain", done);
        this.#onStop.delete(done);
        if (this.#over) reject(new ReaderGone("the reader has disconnected"));
        else resolve();
      };
      this.#response.on("drain", done);
      this.#onStop.add(done);
    });
  }

  /** Sends the headers now. Call this before a wait for data. */
  begin(): void {
    if (this.#begun || this.#over) return;
    this.#head();
    this.#response.flushHeaders();
  }

  end(): void {
    if (!this.#over) this.finish();
  }

  /** Ends the response cleanly, even after `stop`. */
  finish(): void {
    this.#head();
    this.#response.end();
  }

  #head(): void {
    if (this.#begun) return;
    this.#begun = true;
    this.#writeHead();
  }

  /** Until then, an error can still be the response. */
  get hasBegun(): boolean {
    return this.#begun;
  }

  /** Calls the listener once, when the reader disconnects or the master stops. */
  onStop(listener: () => void): void {
    if (this.#over) listener();
    else this.#onStop.add(listener);
  }

  stop(): void {
    if (this.#over) return;
    this.#over = true;
    for (const listener of [...this.#onStop]) listener();
  }
}
