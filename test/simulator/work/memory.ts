// What a seed with `retry.memoryMax` adds to a seed with work: tasks that use more memory than their job begins with.

import { workerOf } from "../../../src/core/columns.ts";
import { memoryOf } from "../../../src/core/memory/outgrown.ts";
import { isCurrent } from "../../../src/core/tasks.ts";
import type { JobDescriptor } from "../../../src/protocol/messages.ts";
import type { JobSpec } from "../../../src/protocol/model.ts";
import { hashText } from "../random.ts";
import type { World } from "../world.ts";

export const firstMemorySeed = 3_900_001;

const task = "hungry";

export class SimMemory {
  readonly counts = { outOfMemory: 0, ranWithMore: 0, overTheLimit: 0 };
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  specOf(spec: JobSpec): JobSpec {
    if (spec.gang) return spec;
    const needs = { ...spec.needs, amounts: { ...spec.needs.amounts, memory: 500 } };
    return { ...spec, task, needs, retry: { ...spec.retry, memoryMax: 3_000 } };
  }

  /** In half of the jobs most tasks are large, so that the job halts. */
  outgrows(job: JobDescriptor, number: number, attempt: number): boolean {
    if (job.task !== task) return false;
    const draw = hashText(`${job.id}/${number}`) % (hashText(job.id) % 2 === 0 ? 5 : 20);
    const uses = [700, 700, 1_500, 9_000][draw] ?? 0;
    const has = job.needs.amounts["memory"] ?? 0;
    const booked = this.#world.checker.shadow.jobs.get(job.number);
    if (booked?.id === job.id && isCurrent(booked, number, attempt, workerOf(booked.tasks, number)))
      this.#world.check(
        has === memoryOf(booked),
        `job ${job.number} runs with other memory than is booked`,
      );
    if (uses > has) this.counts[has === 3_000 ? "overTheLimit" : "outOfMemory"]++;
    else if (uses > 0) this.counts.ranWithMore++;
    return uses > has;
  }
}
