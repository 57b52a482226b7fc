// Checks the bound of rates (S7) by counting the starts in every span of the journal's time.

import type { Assigned, Entry } from "../../../src/core/entry.ts";
import type { JobSpec, Rate } from "../../../src/protocol/model.ts";
import type { SimWork } from "../world.ts";

/** The times of the starts since a rate was set or changed. */
interface Starts {
  readonly rate: Rate;
  readonly times: number[];
}

export class RateChecker {
  readonly #work: SimWork;
  readonly #starts = new Map<string, Starts>();
  /** By task and key, the rate of the newest job that has one. */
  readonly #ofTasks = new Map<string, Rate>();

  constructor(work: SimWork) {
    this.#work = work;
  }

  before(entry: Entry): void {
    if (entry.kind === "queueSet") this.#set(`queue ${entry.name}`, entry.settings.rate);
    else if (entry.kind === "jobCreated") this.#created(entry.spec);
    else if (entry.kind === "assigned") {
      const key = this.#work.world.checker.shadow.jobs.get(entry.job)?.spec.concurrency?.key;
      if (key !== undefined) this.#setSlowest(key);
      for (const name of this.ratesOf(entry.job)) this.#count(name, entry);
    }
  }

  #created({ task, concurrency }: JobSpec): void {
    if (!concurrency) return;
    const { key, rate } = concurrency;
    const name = `${task} ${key}`;
    if (rate) this.#ofTasks.set(name, rate);
    else if (!this.#tasksWith(key).includes(task)) this.#ofTasks.delete(name);
    if (rate && this.#work.world.checker.shadow.featureLevel < 12) this.#set(`key ${key}`, rate);
  }

  /** From feature level 12 on, a key has the lowest rate among its tasks (S17). */
  #setSlowest(key: string): void {
    if (this.#work.world.checker.shadow.featureLevel < 12) return;
    const rates = this.#tasksWith(key).flatMap((task) => this.#ofTasks.get(`${task} ${key}`) ?? []);
    const [slowest] = rates.toSorted((a, b) => a.count / a.perMs - b.count / b.perMs);
    if (slowest) this.#set(`key ${key}`, slowest);
  }

  #tasksWith(key: string): string[] {
    return [...this.#work.world.checker.shadow.jobs.values()]
      .filter(({ ended, spec }) => ended === "" && spec.concurrency?.key === key)
      .map(({ spec }) => spec.task);
  }

  /** The queue and the key of a job, if they have a rate now. */
  ratesOf(number: number): string[] {
    const { jobs } = this.#work.world.checker.shadow;
    const spec = jobs.get(number)?.spec;
    const key = spec?.concurrency?.key;
    const isNamed = [...jobs.values()].some(
      ({ ended, spec: { concurrency } }) =>
        ended === "" && concurrency?.rate && concurrency.key === key,
    );
    const names = [`queue ${spec?.queue}`, ...(isNamed ? [`key ${key}`] : [])];
    return names.filter((name) => this.#starts.has(name));
  }

  #set(name: string, rate: Rate | undefined): void {
    const old = this.#starts.get(name)?.rate;
    if (!rate) this.#starts.delete(name);
    else if (old?.count !== rate.count || old.perMs !== rate.perMs) {
      this.#starts.set(name, { rate, times: [] });
    }
  }

  #count(name: string, { job, first, count }: Assigned): void {
    const { world, counts } = this.#work;
    const { time, jobs } = world.checker.shadow;
    const { rate, times } = this.#starts.get(name) ?? world.fail(`${name} has no rate`);
    for (let task = first; task < first + count; task++) {
      const isPaidLater = jobs.get(job)?.spec.gang === true && times.at(-1) === time;
      times.push(time);
      counts.ratedStarts++;
      this.#work.ratedMs += rate.perMs / rate.count;
      if (isPaidLater) continue;
      for (const [i, since] of times.entries()) {
        const [starts, spanMs] = [times.length - i, time - since];
        if (starts <= Math.ceil(((spanMs + 100) * rate.count) / rate.perMs)) continue;
        world.fail(`S7: ${name} starts ${starts} in ${spanMs} ms at ${JSON.stringify(rate)}`);
      }
    }
  }
}
