// Buffers the body of a response for its reader. Most bodies are small and arrive in one piece, and need no Node
// stream. One that is read chunk by chunk, or not yet at all, pauses its connection at `bufferBytesMax`.

import { Readable } from "node:stream";

/** Neither function is called after the body's end, when the connection may belong to another request. */
interface Source {
  resume(): void;
  fail(error: Error): void;
}

const bufferBytesMax = 128 * 1024;

/** Read it once, or cancel it. Ending the iteration early cancels it. */
export class ResponseBody implements AsyncIterable<Buffer> {
  receivedBytes = 0;
  readonly #source: Source;
  readonly #signal: AbortSignal | undefined;
  #chunks: Buffer[] = [];
  #roomBytes = bufferBytesMax;
  #isOver = false;
  #error: Error | undefined;
  #wake: (() => void) | undefined;

  constructor(source: Source, signal: AbortSignal | undefined) {
    this.#source = source;
    this.#signal = signal;
  }

  /** Returns false if the source must pause. */
  push(chunk: Buffer): boolean {
    this.receivedBytes += chunk.length;
    this.#chunks.push(chunk);
    this.#roomBytes -= chunk.length;
    this.#wake?.();
    return this.#roomBytes > 0;
  }

  end(error: Error | undefined): void {
    this.#isOver = true;
    this.#error = error;
    this.#wake?.();
  }

  /** Closes the connection, unless the entire body has already arrived. */
  cancel(): void {
    if (!this.#isOver) this.#source.fail(new Error("the reader stopped before the end"));
  }

  /** This is not a generator, whose `return` does nothing before the first read and waits for a pending one. */
  [Symbol.asyncIterator](): AsyncIterator<Buffer> {
    return {
      next: () => this.#next(),
      return: async () => {
        this.cancel();
        return { done: true, value: undefined };
      },
    };
  }

  /** Destroying the stream cancels the body. */
  stream(): Readable {
    return Readable.from(this, { objectMode: false });
  }

  /** The result may share its memory with unrelated data. */
  async bytes(): Promise<Buffer> {
    this.#makeRoom(Infinity);
    while (!this.#isOver) await this.#changed();
    if (this.#error) throw this.#error;
    const chunks = this.#chunks;
    this.#chunks = [];
    return chunks.length === 1 && chunks[0] ? chunks[0] : Buffer.concat(chunks);
  }

  async text(): Promise<string> {
    return (await this.bytes()).toString();
  }

  async json(): Promise<unknown> {
    return JSON.parse(await this.text());
  }

  /** Returns at most `length` characters, and cancels the rest. Use it for a server that is not trusted. */
  async excerpt(length: number): Promise<string> {
    let bytes = Buffer.alloc(0);
    for await (const chunk of this) {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length > length) break;
    }
    return bytes.toString().slice(0, length);
  }

  async #next(): Promise<IteratorResult<Buffer>> {
    while (this.#chunks.length === 0 && !this.#isOver) await this.#changed();
    this.#signal?.throwIfAborted();
    const value = this.#chunks.shift();
    if (!value && this.#error) throw this.#error;
    if (!value) return { done: true, value };
    this.#makeRoom(value.length);
    return { done: false, value };
  }

  #makeRoom(bytes: number): void {
    this.#roomBytes += bytes;
    if (this.#roomBytes > 0 && !this.#isOver) this.#source.resume();
  }

  #changed(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve));
  }
}
