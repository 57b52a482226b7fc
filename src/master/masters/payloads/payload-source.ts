// One other master as a source of payloads. Each source has its own queue, so that a machine that has fallen
// silent does not hold up the copies from the others.

import pLimit from "p-limit";
import { asError } from "../../../lib/as-error.ts";
import type { Log } from "../../../lib/log.ts";
import type { PayloadStore } from "../../../payloads/payload-store.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { drop, fetchFromPeer, type PeerAccess } from "../peers/peer-http.ts";

export interface PayloadSourceOptions extends PeerAccess {
  readonly payloads: PayloadStore;
  readonly log: Log;
}

export class PayloadSource {
  readonly #address: string;
  readonly #options: PayloadSourceOptions;
  readonly #signal: AbortSignal;
  readonly #copying = new Map<string, Promise<void>>();
  readonly #limit = pLimit({ concurrency: limits.payloadCopiesMax, rejectOnClear: true });
  /** When the wait for the next byte began. A request that ends without a response does not reset it. */
  #awaitedSince: number | undefined;

  constructor(address: string, options: PayloadSourceOptions, signal: AbortSignal) {
    this.#address = address;
    this.#options = options;
    this.#signal = signal;
  }

  /** How long this source has been silent while a response or its next byte was expected. */
  get silentMs(): number {
    return this.#awaitedSince === undefined ? 0 : performance.now() - this.#awaitedSince;
  }

  /** Resolves when the attempt ends, whether or not it succeeded. Concurrent calls share one copy. */
  copy(hash: string): Promise<void> {
    const copying =
      this.#copying.get(hash) ?? this.#inTurn(hash).finally(() => this.#copying.delete(hash));
    this.#copying.set(hash, copying);
    return copying;
  }

  async #inTurn(hash: string): Promise<void> {
    await this.#limit(async () => {
      if (!this.#options.payloads.has(hash) && !this.#signal.aborted) await this.#copy(hash);
    }).catch(() => {
      // `#copy` handles its own errors, so this copy was dropped from the queue.
    });
  }

  async #copy(hash: string): Promise<void> {
    const { payloads, token, dialer, log } = this.#options;
    const [from, signal] = [this.#address, this.#signal];
    this.#awaitedSince ??= performance.now();
    try {
      const { body, headers } = await fetchFromPeer(from, `/v1/payloads/${hash}`, {
        token,
        dialer,
        signal,
      });
      // The copy of a blob has no upper size, so the store first checks that it fits.
      const bytes = Number(headers["content-length"] ?? 0);
      const isBlob = bytes > limits.payloadBytesMax;
      const options = isBlob ? { maxBytes: bytes, bytes } : { maxBytes: limits.payloadBytesMax };
      await payloads.put(hash, this.#watched(body), options).finally(() => drop(body));
      this.#answered();
    } catch (error) {
      // The caller tries the next master, and reports the failure if none has the payload.
      if (error instanceof SkeinError && error.code === "not_found") return this.#answered();
      log.info("failed to copy a payload", { hash, from, why: asError(error).message });
      if (error instanceof SkeinError) this.#answered();
      else if (this.silentMs > limits.suspectAfterMs) {
        // Every queued copy would wait for the same timeout.
        this.#limit.clearQueue();
      }
    }
  }

  async *#watched(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const piece of body) {
      this.#awaitedSince = performance.now();
      yield piece;
    }
  }

  #answered(): void {
    this.#awaitedSince = this.#limit.activeCount > 1 ? performance.now() : undefined;
  }
}
