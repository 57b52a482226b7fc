// Lets a leader vouch for a storage that has changed under it, as in a failover of the database (X35).
//
// Nothing has to wait for this. If the new storage lacks one of the leader's batches, the next append halts the leader
// before it can act. If the leader exits before it has vouched, its successor reports lost commits.

import { storageEntries } from "../../../core/masters/storage.ts";
import type { Journal } from "../../../journal/journal.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Loop } from "../../deciding/loop/loop.ts";

interface StoragePorts {
  readonly clock: Clock;
  readonly loop: Loop;
  readonly journal: Pick<Journal, "identity" | "connects">;
}

/** A pooler can hide a failover from the leader's connections. */
const readMs = 10_000;

export class StorageWatch {
  readonly #ports: StoragePorts;
  /** The circumstances of the last read that left nothing to record. */
  #settled: { readonly key: string; readonly at: number } | undefined;
  #isReading = false;

  constructor(ports: StoragePorts) {
    this.#ports = ports;
  }

  /** Is called once per second on a leader. */
  poll(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    // The journal's other calls report its outages, and the next poll tries again.
    void this.#vouch()
      .catch(() => {})
      .finally(() => (this.#isReading = false));
  }

  async #vouch(): Promise<void> {
    const { clock, journal, loop } = this.#ports;
    const [term, level] = loop.peek((state) => [state.term, state.featureLevel]);
    const [key, at] = [[level, journal.connects].join(), clock.now()];
    if (key === this.#settled?.key && at - this.#settled.at < readMs) return;
    const identity = await journal.identity?.();
    if (!identity || loop.peek((state) => storageEntries(state, identity)).length === 0)
      this.#settled = { key, at };
    else if (loop.leads)
      await new Promise((done) =>
        loop.request({ kind: "vouchForStorage", term, identity }, 256, done),
      );
  }
}
