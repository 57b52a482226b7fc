// Checks the bound of rates (S7) by counting the starts in every span of the journal's time.

import type { Assigned, Entry } from "../../../src/core/entry.ts";
import type { JobSpec, Rate } from "../../../src/protocol/model.ts";
import type { SimWork } from "../world.ts";

/** How long after its moment a start may come (S7). */
const graceMs = 100;

/** The times of the starts that count against a rate. */
interface Starts {
  readonly rate: Rate;
  readonly times: number[];
  /** The key was forgotten after the last start, so another rate inherits nothing. */
  isForgotten?: boolean;
}

export class RateChecker {
  readonly #work: SimWork;
  readonly #starts = new Map<string, Starts>();
  /** By task and key, the rate of the newest job that has one. */
  readonly #ofTasks = new Map<string, Rate>();
  /** The keys that have ever had a rate. */
  readonly #keys = new Set<string>();

  constructor(work: SimWork) {
    this.#work = work;
  }

  before(entry: Entry): void {
    if (entry.kind === "queueSet") this.#set(`queue ${entry.name}`, entry.settings.rate);
    else if (entry.kind === "jobCreated") this.#created(entry.spec);
    else if (entry.kind === "assigned") {
      for (const name of this.ratesOf(entry.job)) this.#count(name, entry);
    } else if (entry.kind === "keysForgotten") {
      for (const key of entry.rateKeys ?? []) {
        const starts = this.#starts.get(`key ${key}`);
        if (starts) starts.isForgotten = true;
      }
    }
  }

  /** Any entry may end a job and so change a rate, which may change back before the next start. */
  after(): void {
    if (this.#work.world.checker.shadow.featureLevel < 12) return;
    for (const key of this.#keys) if (this.#isNamed(key)) this.#setSlowest(key);
  }

  #created({ task, concurrency }: JobSpec): void {
    if (!concurrency) return;
    const { key, rate } = concurrency;
    const name = `${task} ${key}`;
    if (rate) this.#keys.add(key);
    if (rate) this.#ofTasks.set(name, rate);
    else if (!this.#tasksWith(key).includes(task)) this.#ofTasks.delete(name);
    if (rate && this.#work.world.checker.shadow.featureLevel < 12) this.#set(`key ${key}`, rate);
  }

  /** From feature level 12 on, a key has the lowest rate among its tasks (S17). */
  #setSlowest(key: string): void {
    const rates = this.#tasksWith(key).flatMap((task) => this.#ofTasks.get(`${task} ${key}`) ?? []);
    const [slowest] = rates.toSorted((a, b) => a.count / a.perMs - b.count / b.perMs);
    if (slowest) this.#set(`key ${key}`, slowest);
  }

  #tasksWith(key: string): string[] {
    return [...this.#work.world.checker.shadow.jobs.values()]
      .filter(({ ended, spec }) => ended === "" && spec.concurrency?.key === key)
      .map(({ spec }) => spec.task);
  }

  /** Whether an unfinished job names a rate for the key. */
  #isNamed(key: string | undefined): boolean {
    return [...this.#work.world.checker.shadow.jobs.values()].some(
      ({ ended, spec: { concurrency } }) =>
        ended === "" && concurrency?.rate && concurrency.key === key,
    );
  }

  /** The queue and the key of a job, if they have a rate now. */
  ratesOf(number: number): string[] {
    const spec = this.#work.world.checker.shadow.jobs.get(number)?.spec;
    const key = spec?.concurrency?.key;
    const names = [`queue ${spec?.queue}`, ...(this.#isNamed(key) ? [`key ${key}`] : [])];
    return names.filter((name) => this.#starts.has(name));
  }

  #set(name: string, rate: Rate | undefined): void {
    const old = this.#starts.get(name);
    if (!rate) this.#starts.delete(name);
    else if (old?.rate.count !== rate.count || old.rate.perMs !== rate.perMs) {
      const { time } = this.#work.world.checker.shadow;
      this.#starts.set(name, { rate, times: old ? inherited(old, time) : [] });
    }
  }

  #count(name: string, { job, first, count }: Assigned): void {
    const { world, counts } = this.#work;
    const { time, jobs } = world.checker.shadow;
    const counted = this.#starts.get(name) ?? world.fail(`${name} has no rate`);
    const { rate, times } = counted;
    counted.isForgotten = false;
    for (let task = first; task < first + count; task++) {
      const isPaidLater = jobs.get(job)?.spec.gang === true && times.at(-1) === time;
      times.push(time);
      counts.ratedStarts++;
      this.#work.requiredMs += rate.perMs / rate.count;
      if (isPaidLater) continue;
      for (const [i, since] of times.entries()) {
        const [starts, spanMs] = [times.length - i, time - since];
        if (starts <= Math.ceil(((spanMs + graceMs) * rate.count) / rate.perMs)) continue;
        world.fail(`S7: ${name} starts ${starts} in ${spanMs} ms at ${JSON.stringify(rate)}`);
      }
    }
  }
}

/** The starts that count against a rate that replaces this one at `time`: the last, or all that a gang still owes. */
function inherited({ rate, times, isForgotten }: Starts, time: number): number[] {
  const last = times.at(-1);
  if (last === undefined || isForgotten) return [];
  const intervalMs = rate.perMs / rate.count;
  const paidAt = Math.max(...times.map((at, i) => at - graceMs + (times.length - i) * intervalMs));
  if (paidAt <= time) return [last];
  const owed = Math.ceil((paidAt - time) / intervalMs);
  return Array.from({ length: owed }, () => Math.max(last, time - intervalMs));
}
