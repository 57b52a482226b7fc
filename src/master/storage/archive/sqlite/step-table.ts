// The table of the records of steps and events. They stay as long as their job.

import type { CallFacts } from "../../../../protocol/model/steps.ts";
import type { ArchivedStep, StepsRecorded } from "../step-records.ts";
import type { ArchiveConnection } from "./connection.ts";

export class StepTable {
  readonly #statements: ReturnType<typeof prepareAll>;

  constructor(connection: ArchiveConnection) {
    this.#statements = prepareAll(connection);
  }

  insert({ job, task, first, records }: StepsRecorded, index: number, wall: number): void {
    for (const [i, { type, name, value, call }] of records.entries()) {
      const facts = call ? JSON.stringify(call) : "";
      this.#statements.insert.run(job, task, first + i, index, wall, type, name, value, facts);
    }
  }

  after(job: number, task: number, after: number): ArchivedStep[] {
    // The query names these columns. The driver's rows have no prototype.
    const rows = this.#statements.after.all(job, task, after) as StepRow[];
    return rows.map(stepOf);
  }

  tasks(job: number): number[] {
    return (this.#statements.tasks.all(job) as { task: number }[]).map(({ task }) => task);
  }

  /** The jobs that have an `invoked` record with this id, and no value for that step. */
  invokers(child: string): number[] {
    return (this.#statements.invokers.all(child) as { job: number }[]).map(({ job }) => job);
  }

  /** Deletes up to `rows` records of a job. */
  remove(job: number, rows: number) {
    return this.#statements.remove.run(job, rows);
  }
}

type StepRow = Omit<ArchivedStep, "call"> & { readonly call: string };

function stepOf({ n, wall, type, name, value, call }: StepRow): ArchivedStep {
  const step = { n, wall, type, name, value };
  // `insert` wrote it.
  return call === "" ? step : { ...step, call: JSON.parse(call) as CallFacts };
}

function prepareAll({ db }: ArchiveConnection) {
  return {
    insert: db.prepare(
      "INSERT INTO step_records (job, task, n, batch, wall, type, name, value, call) " +
        "VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)",
    ),
    after: db.prepare(
      "SELECT n, wall, type, name, value, call FROM step_records " +
        "WHERE job = ? AND task = ? AND n > ? ORDER BY n",
    ),
    tasks: db.prepare("SELECT DISTINCT task FROM step_records WHERE job = ? ORDER BY task"),
    invokers: db.prepare(
      "SELECT job FROM step_records AS own WHERE type = 'invoked' AND value = ? AND NOT EXISTS " +
        "(SELECT 1 FROM step_records WHERE job = own.job AND task = own.task AND n > own.n " +
        "AND type = 'value' AND name = own.name)",
    ),
    remove: db.prepare(
      "DELETE FROM step_records WHERE seq IN (SELECT seq FROM step_records WHERE job = ? LIMIT ?)",
    ),
  };
}
