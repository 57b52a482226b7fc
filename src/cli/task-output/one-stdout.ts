// Writes the stdout of one attempt to a file or a pipe, however many attempts a command takes.
//
// Written output cannot be retracted. So the output of an attempt that may be retried is buffered until the task ends.
// Any other attempt is streamed, although a worker loss can still repeat it. The next attempt must then begin with the
// same bytes.

import { createHash } from "node:crypto";

export class OneStdout {
  readonly #write: (bytes: Uint8Array) => Promise<void>;
  readonly #written = createHash("sha256");
  #writtenBytes = 0;
  /** The current attempt's version of the bytes that have been written. */
  #repeated = createHash("sha256");
  #repeatedBytes = 0;
  /** The buffered output. It is bounded by the log size limit. */
  #held: Uint8Array[] | undefined;

  constructor(write: (bytes: Uint8Array) => Promise<void>) {
    this.#write = write;
  }

  /** Discards what the previous attempt has held back. */
  beginAttempt({ mayBeRetried }: { readonly mayBeRetried: boolean }): void {
    this.#held = mayBeRetried ? [] : undefined;
    this.#repeated = createHash("sha256");
    this.#repeatedBytes = 0;
  }

  async push(bytes: Uint8Array): Promise<void> {
    if (this.#held) return void this.#held.push(bytes);
    const repeated = bytes.subarray(0, this.#writtenBytes - this.#repeatedBytes);
    this.#repeated.update(repeated);
    this.#repeatedBytes += repeated.length;
    const fresh = bytes.subarray(repeated.length);
    if (fresh.length === 0 || !this.#isConsistent()) return;
    for (const hash of [this.#written, this.#repeated]) hash.update(fresh);
    this.#repeatedBytes = this.#writtenBytes += fresh.length;
    await this.#write(fresh);
  }

  /** Writes what was held back. Returns whether all that was written is the current attempt's stdout. */
  async end(): Promise<boolean> {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const bytes of held) await this.push(bytes);
    return this.#isConsistent();
  }

  #isConsistent(): boolean {
    return this.#repeated.copy().digest().equals(this.#written.copy().digest());
  }
}
