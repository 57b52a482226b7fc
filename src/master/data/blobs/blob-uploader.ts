// Uploads blobs to the store with bounded concurrency (O15). Blobs that a caller is waiting for take priority.
//
// The uploader does not retry. replication.ts and scan.ts request a blob again, and a failed blob has a backoff
// period.

import { exponentialMs } from "../../../lib/backoff.ts";
import type { LocationIndex } from "./location-index.ts";

/** The backlog has lower concurrency, which leaves most of the capacity for new results. */
const atOnce = { awaited: 16, backlog: 4 };
const restMs = { first: 250, most: 10_000 };
/** A large blob may fail at its last byte, so its backoff is longer. */
const restBytesPerMs = 100_000;
const forgottenMs = 60_000;
const trustedMs = 24 * 3_600_000;

interface Failure {
  readonly error: Error;
  readonly times: number;
  readonly until: number;
}

export class BlobUploader {
  readonly #locations: LocationIndex;
  readonly #onEnd: (hash: string) => void;
  readonly #queues = { awaited: new Set<string>(), backlog: new Set<string>() };
  readonly #failures = new Map<string, Failure>();
  readonly #verifying = new Set<string>();
  #turns = 0;

  constructor(locations: LocationIndex, onEnd: (hash: string) => void) {
    this.#locations = locations;
    this.#onEnd = onEnd;
  }

  /** Call this when a caller is waiting for the blob. Returns the last failure while the blob is in its backoff. */
  demand(hash: string): Failure | undefined {
    this.#queues.awaited.add(hash);
    this.#begin();
    return this.#resting(hash);
  }

  get isFailing(): boolean {
    return this.#failures.size > 0;
  }

  errorOf(hash: string): Error | undefined {
    return this.#failures.get(hash)?.error;
  }

  /** Stores a blob that was scratch data, is older than the store, or has lost its object. */
  offer(hash: string): void {
    if (!this.#locations.isDueInStore(hash) || this.#locations.usedCopies(hash) < 2) return;
    this.#queues.backlog.add(hash);
    this.#begin();
  }

  /** Workers read ranges, which have no hash. So the leader checks an object that a worker could not get. */
  verify(hash: string): void {
    if (!this.#locations.isStored(hash) || this.#verifying.has(hash)) return;
    this.#verifying.add(hash);
    this.#locations.ports.store?.verify(hash, (isIntact) => {
      this.#locations.after(isIntact ? trustedMs : 0, () => this.#verifying.delete(hash));
    });
  }

  forgetOld(): void {
    const before = this.#locations.ports.clock.now() - forgottenMs;
    for (const [hash, { until }] of this.#failures) if (until < before) this.#failures.delete(hash);
  }

  #resting(hash: string): Failure | undefined {
    const failure = this.#failures.get(hash);
    return failure && this.#locations.ports.clock.now() < failure.until ? failure : undefined;
  }

  #begin(): void {
    const locations = this.#locations;
    for (const name of ["awaited", "backlog"] as const) {
      for (const hash of this.#queues[name]) {
        if (this.#turns >= atOnce[name]) return;
        this.#queues[name].delete(hash);
        if (locations.uploading.has(hash) || this.#resting(hash)) continue;
        const isDue = locations.isDueInStore(hash) && locations.wanted(hash) > 0;
        if (isDue && locations.isReachable(hash)) this.#upload(hash);
      }
    }
  }

  #upload(hash: string): void {
    const locations = this.#locations;
    const { clock, store, log } = locations.ports;
    const size = locations.sizeOf(hash) ?? 0;
    const next = () => {
      this.#turns--;
      this.#begin();
    };
    this.#turns++;
    locations.uploading.add(hash);
    store?.take(hash, size, (error) => {
      if (locations.isOver) return;
      locations.uploading.delete(hash);
      if (error) {
        if (this.#failures.size === 0)
          log.warn("blob is waiting for the store", { hash, why: error.message });
        const times = (this.#failures.get(hash)?.times ?? 0) + 1;
        const maxMs = restMs.most + size / restBytesPerMs;
        const ms = exponentialMs(times - 1, { firstMs: restMs.first, maxMs });
        this.#failures.set(hash, { error, times, until: clock.now() + ms });
        // Pause this upload loop too. Otherwise a long backlog would hammer a store that refuses immediately.
        locations.after(Math.min(ms, restMs.most), next);
      } else {
        this.#failures.delete(hash);
        next();
      }
      this.#onEnd(hash);
    });
  }
}
