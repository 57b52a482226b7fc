// Checks once a second for obsolete attempts: those that are not their task's current one, or whose task has
// ended. On a worker with a healthy connection, they must end within the kill grace period.

import { attemptOf, stateOf, workerOf } from "../../src/core/columns.ts";
import { limits } from "../../src/protocol/limits.ts";
import { taskState } from "../../src/protocol/model.ts";
import type { SimWorker } from "./worker.ts";
import type { World } from "./world.ts";

const pollMs = 1_000;
const patienceMs = limits.killGraceMs + 5_000;

export class Watchdog {
  readonly #world: World;
  /** When each obsolete attempt was first seen on a worker with a healthy connection. */
  readonly #since = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
    this.#poll();
  }

  #poll(): void {
    const { timeline, workers } = this.#world;
    for (const worker of workers) this.#check(worker);
    timeline.after(pollMs, "watchdog", () => this.#poll());
  }

  #check(worker: SimWorker): void {
    const { timeline } = this.#world;
    const vain = this.#world.reachesJournal(worker) ? this.#inVain(worker) : new Set<string>();
    for (const key of this.#since.keys()) {
      if (key.startsWith(`${worker.plan.id} `) && !vain.has(key)) this.#since.delete(key);
    }
    for (const key of vain) {
      const since = this.#since.get(key) ?? timeline.now;
      this.#since.set(key, since);
      this.#world.check(timeline.now - since < patienceMs, `K6: ${key} goes on in vain`);
    }
  }

  #inVain({ life, plan }: SimWorker): Set<string> {
    const { shadow } = this.#world.checker;
    const vain = new Set<string>();
    const number = shadow.workerNumbers.get(life?.id ?? "") ?? 0;
    for (const { job, running } of life?.executor.slots ?? []) {
      if (!running) continue;
      const tasks = shadow.jobs.get(job.number)?.tasks;
      const { task, attempt } = running;
      const isCurrent =
        tasks !== undefined &&
        stateOf(tasks, task) === taskState.assigned &&
        attemptOf(tasks, task) === attempt &&
        workerOf(tasks, task) === number;
      if (!isCurrent) vain.add(`${plan.id} ${job.number}/${task}#${attempt}`);
    }
    return vain;
  }
}
