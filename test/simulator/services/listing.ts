// Checks that tables are complete (G1). A replica that runs stays in them until the journal says otherwise, even
// if its worker is silent or lost. So masters that are cut off from all workers do not stop the calls.

import type { Entry } from "../../../src/core/entry.ts";
import { isCurrent } from "../../../src/core/tasks.ts";
import { replicaId } from "../../../src/protocol/services/calls.ts";
import type { Table } from "../../../src/protocol/services/gateway-views.ts";
import type { SimServices } from "../world.ts";

interface Due {
  readonly job: number;
  readonly task: number;
  readonly attempt: number;
  readonly worker: number;
  /** The batch from which on tables must list it. */
  readonly index: number;
}

export class ListingChecker {
  readonly #services: SimServices;
  /** By "job/task". */
  readonly #due = new Map<string, Due>();

  constructor(services: SimServices) {
    this.#services = services;
  }

  before(entry: Entry): void {
    const { jobs, index } = this.#services.world.checker.shadow;
    if (entry.kind === "replicaChanged") {
      const { job, task, attempt, state } = entry;
      const worker = jobs.get(job)?.tasks.run?.worker[task] ?? 0;
      const serves = state === "ready" || state === "sick" || state === "replacing";
      if (serves) this.#due.set(`${job}/${task}`, { job, task, attempt, worker, index });
      else this.#due.delete(`${job}/${task}`);
    } else if (entry.kind === "workerLost" && entry.gone) {
      // Its token may have ended, and then it must get no more calls.
      for (const [key, { worker }] of this.#due) if (worker === entry.worker) this.#due.delete(key);
    } else if (entry.kind === "workerRegistered") {
      // A worker that was lost is now told to kill its replicas.
      for (const [key, { job, task, attempt, worker }] of this.#due) {
        const found = jobs.get(job);
        const isLost = !found || !isCurrent(found, task, attempt, worker);
        if (worker === entry.worker && isLost) this.#due.delete(key);
      }
    }
  }

  check({ index, services }: Table): void {
    const { world, processes, counts } = this.#services;
    for (const { job, task, attempt, index: from } of this.#due.values()) {
      const id = replicaId(job, task, attempt);
      const name = processes.get(id)?.job.serves?.service;
      const service = services.find((one) => one.name === name);
      if (!service || from > index) continue;
      const listed = service.replicas.find((one) => one.id === id);
      world.check(listed !== undefined, `G1: table ${index} lacks ${id}, which takes calls`);
      if (listed?.state === "silent") counts.lastResorts++;
    }
  }
}
