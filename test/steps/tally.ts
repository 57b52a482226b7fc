// Counts what a range of seeds has exercised, so that a generator which has stopped producing a class is noticed.

import type { Subject } from "./subject.ts";

export class Tally {
  readonly #counts = new Map<string, number>();

  get counts(): Record<string, number> {
    return Object.fromEntries([...this.#counts].toSorted(([a], [b]) => a.localeCompare(b)));
  }

  add({ attempts, retries, leader, unrecorded, classes, plan }: Subject): void {
    const events = { attempts, retries, wakes: leader.wakes, unrecorded: unrecorded.length };
    const seeds = [`style ${plan.style}`, ...classes].map((name) => [name, 1] as const);
    for (const [name, count] of [...Object.entries(events), ...seeds])
      this.#counts.set(name, (this.#counts.get(name) ?? 0) + count);
  }
}
