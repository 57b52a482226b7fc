// The latest reports of workers about their devices and resource use. Only the leader has them, and only in memory.

import type { Worker } from "../../core/state.ts";
import { isAway } from "../../core/workers/worker.ts";
import type { Clock } from "../../lib/clock.ts";
import { mergeSamples, type SlotSample } from "../../protocol/compute/slot-samples.ts";
import type { WorkerLoad } from "../../protocol/messages.ts";

/** Three times the interval at which workers repeat a report. */
export const wordMs = 15_000;

/** An hour of samples is kept, merged into periods. */
const periods = { ms: 300_000, count: 12, keysMax: 4_096 };

export class Loads {
  readonly #clock: Clock;
  readonly #latest = new Map<number, { at: number; incarnation: string; load: WorkerLoad }>();
  readonly #samples = new Map<number, Map<string, SlotSample>>();
  #sweptAt = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  take(worker: number, incarnation: string, load: WorkerLoad): void {
    const at = this.#clock.now();
    this.#latest.set(worker, { at, incarnation, load });
    for (const sample of load.shared ?? []) this.#keep(sample);
    if (at - this.#sweptAt < wordMs) return;
    this.#sweptAt = at;
    for (const [number, said] of this.#latest)
      if (at - said.at > wordMs) this.#latest.delete(number);
  }

  #keep(sample: SlotSample): void {
    const period = this.#expire();
    const all = this.#samples.get(period) ?? new Map<string, SlotSample>();
    this.#samples.set(period, all);
    const kept = all.get(sample.key);
    if (kept || all.size < periods.keysMax) all.set(sample.key, mergeSamples(sample, kept));
  }

  /** Forgets old periods, and returns the current one. */
  #expire(): number {
    const now = Math.floor(this.#clock.now() / periods.ms);
    for (const period of this.#samples.keys())
      if (period < now - periods.count) this.#samples.delete(period);
    return now;
  }

  busiest(key: string): SlotSample | undefined {
    this.#expire();
    const found = [...this.#samples.values()].flatMap((all) => all.get(key) ?? []);
    return found[0] && found.reduce((a, b) => mergeSamples(a, b));
  }

  of(worker: Worker): WorkerLoad | undefined {
    return isAway(worker) ? undefined : this.latest(worker.number, worker.info.incarnation);
  }

  /** This incarnation's last report, unless it has expired. */
  latest(worker: number, incarnation: string): WorkerLoad | undefined {
    const said = this.#latest.get(worker);
    if (said?.incarnation !== incarnation) return undefined;
    return this.#clock.now() - said.at <= wordMs ? said.load : undefined;
  }
}
