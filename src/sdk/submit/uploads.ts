// Uploads stored payloads: bundles and large inputs.
//
// A bundle is usually stored already, so it is uploaded only after a master reports it missing. The master
// checks the hash on every submit anyway, so the client needs no cache that could go stale.

import pLimit from "p-limit";
import type { Client } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";

export type Payloads = ReadonlyMap<string, Uint8Array>;

const uploadsMax = 4;

export class Uploads {
  readonly #client: Client;
  /** The uploads in progress. Concurrent callers share the upload of a hash. */
  readonly #underWay = new Map<string, Promise<void>>();

  constructor(client: Client) {
    this.#client = client;
  }

  /** Calls `send`. On `payload_missing`, uploads the payloads and calls it once more. Masters keep `bundle`. */
  async sendWith<T>(
    payloads: Payloads,
    signal: AbortSignal | undefined,
    send: () => Promise<T>,
    bundle?: Payloads,
  ): Promise<T> {
    try {
      return await send();
    } catch (error) {
      const missing = error instanceof SkeinError && error.code === "payload_missing";
      if (!missing || payloads.size === 0) throw error;
    }
    await this.put(payloads, signal, bundle);
    return send();
  }

  /** Uploads all, a few at a time. */
  async put(payloads: Payloads, signal: AbortSignal | undefined, bundle?: Payloads): Promise<void> {
    await pLimit(uploadsMax).map(payloads, ([hash, bytes]) =>
      this.#putOne(hash, bytes, { signal, bundle: bundle?.has(hash) }),
    );
  }

  #putOne(
    hash: string,
    bytes: Uint8Array,
    options: Parameters<Client["putPayload"]>[2],
  ): Promise<void> {
    const known = this.#underWay.get(hash);
    // If the other caller aborts its upload, start our own.
    if (known) {
      return known.catch((error: unknown) => {
        if (error instanceof SkeinError) throw error;
        return this.#putOne(hash, bytes, options);
      });
    }
    const upload = this.#client
      .putPayload(hash, bytes, options)
      .finally(() => this.#underWay.delete(hash));
    this.#underWay.set(hash, upload);
    return upload;
  }
}
