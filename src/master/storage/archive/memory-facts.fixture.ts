// How the reference archive keeps the facts about attempts, and the cache's index.

import { isDeepStrictEqual } from "node:util";
import { bytesOfFacts, latestUsesMax } from "./attempt-facts.ts";
import type { CacheEntry, FactReads, FactsRecorded } from "./attempt-facts.ts";

export class MemoryFacts {
  #events: FactsRecorded[] = [];
  readonly #keys = new Map<string, CacheEntry>();

  /** Returns their size. */
  add(event: FactsRecorded, id: string | undefined, wall: number): number {
    this.#events.push(event);
    const { job, by, payloads } = event;
    for (const { task, cache } of event.facts) {
      if (!cache || cache.unstored || id === undefined) continue;
      const { key, origin = { job: id, task, wall } } = cache;
      const name = `${by} ${key.input} ${key.code}`;
      const before = this.#keys.get(name)?.origin ?? origin;
      if (!cache.origin || isDeepStrictEqual(before, origin))
        this.#keys.set(name, { code: key.code, job, task, origin, payloads });
    }
    return bytesOfFacts(event);
  }

  drop(job: number): void {
    this.#events = this.#events.filter((one) => one.job !== job);
    for (const [name, entry] of this.#keys) if (entry.job === job) this.#keys.delete(name);
  }

  readonly of: FactReads["facts"] = async (job, task, count = 1) =>
    this.#events
      .flatMap((one) => (one.job === job ? one.facts : []))
      .filter((one) => one.task >= task && one.task < task + count)
      .sort((a, b) => a.task - b.task || a.attempt - b.attempt);

  readonly use: FactReads["use"] = async (jobs) => {
    const all = jobs.flatMap((job) =>
      this.#events
        .flatMap((one) => (one.job === job ? one.facts : []))
        .map((one) => ({ ...one, job }))
        .reverse(),
    );
    const [largest] = all
      .flatMap(({ job, task, use }) =>
        use?.peakBytes ? { job, task, peakBytes: use.peakBytes } : [],
      )
      .sort((a, b) => b.peakBytes - a.peakBytes);
    const latest = all.flatMap(({ use }) => use ?? []).slice(0, latestUsesMax);
    return { latest, largest, ranOutOfMemory: all.some((one) => one.outOfMemory) };
  };

  readonly cached: FactReads["cached"] = async (by, { input, code }) => {
    const near = [...this.#keys].filter(([name]) => name.startsWith(`${by} ${input} `));
    const [newest] = near.map(([, entry]) => entry).sort((a, b) => b.job - a.job);
    return this.#keys.get(`${by} ${input} ${code}`) ?? newest;
  };
}
