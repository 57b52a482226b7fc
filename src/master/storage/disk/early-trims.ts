// Takes snapshots early when the journal fills a small etcd quota or a small disk (J7). Snapshots normally follow
// the journal's growth, so a journal that rejects submits would otherwise wait hours for its next trim.

import type { JournalUsage } from "../../../journal/journal.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";

export interface EarlyTrimPorts {
  readonly clock: Pick<Clock, "now">;
  readonly log: Log;
  readonly leads: () => boolean;
  readonly snapshots: { take(): Promise<void>; deferTrims(): Disposable };
}

/** Snapshots are due when the journal has grown by this share of its capacity, and by at least `bytesMin`. */
const growth = { share: 1 / 4, bytesMin: 2 ** 20 };
const retryMs = 10_000;

export class EarlyTrims {
  readonly #ports: EarlyTrimPorts;
  /** The journal's smallest size since the last early snapshots. After a start, all of it counts as growth. */
  #leastBytes = 0;
  #latestBytes = 0;
  /** The growth while those snapshots were taken. Their trim does not free it, so it counts toward the next one. */
  #carriedBytes = 0;
  #dueAt = -Infinity;

  constructor(ports: EarlyTrimPorts) {
    this.#ports = ports;
  }

  /** Call this with each measurement. It never rejects. */
  async measured({ bytes, bytesMax, diskFree }: JournalUsage): Promise<void> {
    const { clock, log, leads, snapshots } = this.#ports;
    this.#leastBytes = Math.min(this.#leastBytes, bytes);
    this.#latestBytes = bytes;
    const grownBytes = this.#carriedBytes + bytes - this.#leastBytes;
    const capacity = Math.min(bytesMax, bytes + diskFree);
    const hasGrown = grownBytes >= Math.max(capacity * growth.share, growth.bytesMin);
    if (!hasGrown || clock.now() < this.#dueAt) return;
    this.#dueAt = Infinity;
    try {
      using _deferred = snapshots.deferTrims();
      await snapshots.take();
      // A trim stops at the leader's older snapshot (A5).
      if (leads()) await snapshots.take();
      this.#carriedBytes = Math.max(0, this.#latestBytes - bytes);
      this.#leastBytes = this.#latestBytes;
      this.#dueAt = clock.now();
    } catch (error) {
      log.warn("failed to take a snapshot to free space in the journal", { error });
      this.#dueAt = clock.now() + retryMs;
    }
  }
}
