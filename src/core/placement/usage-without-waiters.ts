// Computes what a worker would use if its waiting attempts lent their cpu and memory (F15). The attempts pool what they
// lend, because a borrower may be larger than its lender, and a shared slot is idle only when enough of its attempts are.

import { countAwake, timesReserved, type SharedSlots } from "../../protocol/compute/mixing.ts";
import { isLendable } from "../accounting.ts";
import { workerOf } from "../columns.ts";
import { isAsleep } from "../flows/families.ts";
import { jobNumbered } from "../invariants.ts";
import { isShared, perSlotOf } from "../sharing.ts";
import type { Job, State, Worker } from "../state.ts";

export class UsageWithoutWaiters {
  readonly #worker: Worker;
  readonly #used: Map<string, number>;
  readonly #sharing = new Map<string, SharedSlots>();
  #slots: number;

  constructor(state: State, worker: Worker, waitingTasks: (job: number) => number[]) {
    this.#worker = worker;
    this.#used = new Map(worker.used);
    this.#slots = worker.slotsUsed;
    for (const [key, { awake, slots }] of worker.sharing)
      this.#sharing.set(key, { awake: new Map(awake), slots });
    for (const [number, active] of worker.active) {
      const job = jobNumbered(state, number);
      const waiting = waitingTasks(number).filter(
        (task) => workerOf(job.tasks, task) === worker.number && !isAsleep(job, task),
      );
      if (waiting.length > 0) this.add(job, -Math.min(active, waiting.length), isLendable);
    }
  }

  /**
   * Whether `more` further attempts of the job stay within the worker's capacity. What is free on a reserved worker does not
   * count, unless all its attempts are waiting, because then nothing else would ever end there.
   */
  fits(job: Job, more: 0 | 1, isReserved: boolean): boolean {
    const { total, used, slotsMax } = this.#worker;
    const available = isReserved && this.#slots > 0 ? used : total;
    this.add(job, more);
    const isWithin = ([name]: Job["amounts"][number]) =>
      (this.#used.get(name) ?? 0) <= Math.min(total.get(name) ?? 0, available.get(name) ?? 0);
    const fits = this.#slots <= slotsMax && job.amounts.every(isWithin);
    this.add(job, -more);
    return fits;
  }

  add(job: Job, change: number, only?: typeof isLendable): void {
    const shared = isShared(job) ? this.#slotsOf(job) : undefined;
    const before = shared && { awake: new Map(shared.awake), slots: shared.slots };
    if (shared) countAwake(shared, perSlotOf(job), change);
    const times = (name: string) =>
      shared ? timesReserved(shared, name) - timesReserved(before, name) : change;
    this.#slots += times("cpu");
    for (const [name, amount] of job.amounts) {
      if (only?.(name) === false) continue;
      this.#used.set(name, (this.#used.get(name) ?? 0) + times(name) * amount);
    }
  }

  #slotsOf({ shareKey }: Job): SharedSlots {
    const shared = this.#sharing.get(shareKey) ?? { awake: new Map(), slots: 0 };
    this.#sharing.set(shareKey, shared);
    return shared;
  }
}
