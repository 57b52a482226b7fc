// What workers have lately said about their devices. Only the leader has it, and only in memory.

import type { Worker } from "../../core/state.ts";
import { isAway } from "../../core/workers/worker.ts";
import type { Clock } from "../../lib/clock.ts";
import type { WorkerLoad } from "../../protocol/messages.ts";

/** Three times the interval at which workers repeat a report. */
export const wordMs = 15_000;

export class Loads {
  readonly #clock: Clock;
  readonly #latest = new Map<number, { at: number; incarnation: string; load: WorkerLoad }>();
  #sweptAt = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  take(worker: number, incarnation: string, load: WorkerLoad): void {
    const at = this.#clock.now();
    this.#latest.set(worker, { at, incarnation, load });
    if (at - this.#sweptAt < wordMs) return;
    this.#sweptAt = at;
    for (const [number, said] of this.#latest)
      if (at - said.at > wordMs) this.#latest.delete(number);
  }

  of(worker: Worker): WorkerLoad | undefined {
    const said = this.#latest.get(worker.number);
    if (said?.incarnation !== worker.info.incarnation || isAway(worker)) return undefined;
    return this.#clock.now() - said.at <= wordMs ? said.load : undefined;
  }
}
