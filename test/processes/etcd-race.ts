// Appenders that race for every index. Like masters, they resolve an unknown result by reading the index
// (J3).

import { setTimeout as sleep } from "node:timers/promises";
import { nextBatch, withRetries } from "../../src/journal/batches.fixture.ts";
import type { EncodedBatch, Journal, StoredBatch } from "../../src/journal/journal.ts";

export class Race {
  /** The ids of the batches reported as stored, by index. Two at one index mean that fencing failed. */
  readonly won = new Map<number, string[]>();
  /** The number of appends that returned `unknown`. */
  unknowns = 0;
  #ended = false;
  readonly #appenders: readonly Promise<void>[];

  constructor(journals: readonly Journal[]) {
    this.#appenders = journals.map((journal) => this.#append(journal));
  }

  /** Stops the appenders. Rejects if one of them hit an unexpected error. */
  async end(): Promise<void> {
    this.#ended = true;
    await Promise.all(this.#appenders);
  }

  async #append(journal: Journal): Promise<void> {
    while (!this.#ended) {
      const head = await withRetries(() => journal.head());
      const batch = nextBatch(journal, head);
      if (await this.#settle(journal, batch)) {
        this.won.set(batch.index, [...(this.won.get(batch.index) ?? []), batch.batchId]);
      }
      await sleep(1);
    }
  }

  /** Returns whether the batch was stored. Resends the identical batch until that is known. */
  async #settle(journal: Journal, batch: EncodedBatch): Promise<boolean> {
    for (;;) {
      const result = await journal.append(batch.index - 1, batch);
      if (result.kind === "appended") return true;
      if (result.kind === "refused") throw new Error(`refused: ${result.why}`);
      if (result.kind === "unknown") this.unknowns++;
      const stored = await withRetries(() => journal.read(batch.index));
      if (stored) return stored.batchId === batch.batchId;
    }
  }
}

export async function readAll(journal: Journal): Promise<StoredBatch[]> {
  const all: StoredBatch[] = [];
  for (;;) {
    const more = await withRetries(() => journal.readAfter(all.at(-1)?.index ?? 0));
    if (more.length === 0) return all;
    all.push(...more);
  }
}
