// Checks the bound of rates (S7) by counting the starts in every span of the journal's time.

import type { Assigned, Entry } from "../../../src/core/entry.ts";
import type { Rate } from "../../../src/protocol/model.ts";
import type { SimWork } from "../world.ts";

/** The times of the starts since a rate was set or changed. */
interface Starts {
  readonly rate: Rate;
  readonly times: number[];
}

export class RateChecker {
  readonly #work: SimWork;
  readonly #starts = new Map<string, Starts>();

  constructor(work: SimWork) {
    this.#work = work;
  }

  before(entry: Entry): void {
    if (entry.kind === "queueSet") this.#set(`queue ${entry.name}`, entry.settings.rate);
    else if (entry.kind === "jobCreated" && entry.spec.concurrency?.rate) {
      this.#set(`key ${entry.spec.concurrency.key}`, entry.spec.concurrency.rate);
    } else if (entry.kind === "assigned")
      for (const name of this.ratesOf(entry.job)) this.#count(name, entry);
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
