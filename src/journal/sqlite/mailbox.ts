// Hands small batches to the writer thread through shared memory. Two messages between threads, with their
// turns of two event loops, cost half as much as the commit itself.
//
//     closed ──main: post──▶ posted ──writer: committed──▶ empty ──main: post──▶ posted …
//                              │ main: stops waiting         │ main: needs the writer for another call
//                              ▼                             ▼
//                             late                         closed
//
// - The writer serves the mailbox within one ordinary call. Only `appended` is reported through the memory.
//   A late batch, any other result and every error end that call and travel in its response.
// - The main thread sleeps while the batch is posted, for a bounded time. It never touches the disk or
//   SQLite's locks (J8).

import type { AppendResult, EncodedBatch } from "../journal.ts";

/**
 * The size of a few requests. A larger batch means that the main thread is busy, and should not block during the
 * commit.
 */
export const mailboxBytesMax = 2_048;

const [closed, posted, empty, late] = [0, 1, 2, 3];
const [stateWord, lengthWord] = [0, 1];
const [hashAt, batchAt] = [8, 72];

export class Mailbox {
  readonly memory: SharedArrayBuffer;
  readonly #words: Int32Array;
  readonly #bytes: Buffer;

  constructor(memory = new SharedArrayBuffer(batchAt + mailboxBytesMax)) {
    this.memory = memory;
    this.#words = new Int32Array(memory, 0, 2);
    this.#bytes = Buffer.from(memory);
  }

  /** Whether the writer is waiting for the next batch. */
  get isEmpty(): boolean {
    return Atomics.load(this.#words, stateWord) === empty;
  }

  /** The mailbox must be empty, or the writer's last call must have ended. */
  post({ bytes, hash }: EncodedBatch): void {
    this.#bytes.write(hash, hashAt, "latin1");
    this.#bytes.set(bytes, batchAt);
    this.#words[lengthWord] = bytes.length;
    Atomics.store(this.#words, stateWord, posted);
    Atomics.notify(this.#words, stateWord);
  }

  /** Sleeps until the posted batch is durable. If this returns false, the writer's call has the result. */
  isAppendedWithin(limitMs: number): boolean {
    Atomics.wait(this.#words, stateWord, posted, limitMs);
    return !this.#change(posted, late);
  }

  /** Ends the writer's call, so that it reads its messages again. */
  close(): void {
    this.#change(empty, closed);
  }

  /** The writer's side. Appends each posted batch, and returns the result of the last one. */
  serve(append: (bytes: Uint8Array, hash: string) => AppendResult): AppendResult {
    for (;;) {
      const bytes = this.#bytes.subarray(batchAt, batchAt + Atomics.load(this.#words, lengthWord));
      const result = append(Buffer.from(bytes), this.#bytes.toString("latin1", hashAt, batchAt));
      if (result.kind !== "appended" || !this.#change(posted, empty)) return result;
      while (this.isEmpty) Atomics.wait(this.#words, stateWord, empty);
      if (Atomics.load(this.#words, stateWord) === closed) return result;
    }
  }

  #change(from: number, to: number): boolean {
    if (Atomics.compareExchange(this.#words, stateWord, from, to) !== from) return false;
    Atomics.notify(this.#words, stateWord);
    return true;
  }
}
