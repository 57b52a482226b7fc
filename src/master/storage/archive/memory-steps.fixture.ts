// The records of steps in the reference archive.

import type { JobRow } from "./archive.ts";
import { isNeededChild } from "./needed-children.ts";
import type { ArchivedStep, StepReads, StepsRecorded } from "./step-records.ts";

interface Held {
  readonly job: number;
  readonly task: number;
  readonly record: ArchivedStep;
}

export class MemoryStepRecords {
  readonly #rows: () => JobRow[];
  #all: Held[] = [];

  constructor(rows: () => JobRow[]) {
    this.#rows = rows;
  }

  add({ job, task, first, records }: StepsRecorded, wall: number): void {
    for (const [i, one] of records.entries())
      this.#all.push({ job, task, record: { n: first + i, wall, ...one } });
  }

  drop(job: number): void {
    this.#all = this.#all.filter((one) => one.job !== job);
  }

  readonly after: StepReads["steps"] = async (job, task, after) =>
    this.#of(job, task).filter(({ n }) => n > after);

  readonly tasks: StepReads["steppedTasks"] = async (job) => {
    const tasks = this.#all.filter((one) => one.job === job).map(({ task }) => task);
    return [...new Set(tasks)].toSorted((a, b) => a - b);
  };

  readonly needed: StepReads["neededChildren"] = async (jobs, by) =>
    jobs.filter((job) => this.isNeeded(job, by));

  readonly row = (ref: number | string) =>
    this.#rows().find(({ number, id }) => ref === number || ref === id);

  isNeeded(job: number, by?: number): boolean {
    const invoked = this.#all.filter(({ record }) => record.type === "invoked");
    if (invoked.length === 0) return false;
    const invokers = (child: string) =>
      invoked
        .filter((one) => one.record.value === child && !this.#hasValue(one))
        .map((one) => one.job);
    return isNeededChild({ row: this.row, invokers }, job, by);
  }

  #hasValue({ job, task, record }: Held): boolean {
    return this.#of(job, task).some(({ type, name }) => type === "value" && name === record.name);
  }

  #of(job: number, task: number): ArchivedStep[] {
    return this.#all
      .filter((one) => one.job === job && one.task === task)
      .map(({ record }) => record);
  }
}
