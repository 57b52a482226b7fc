// The table of the records of steps and events. They stay as long as their job.

import type { ArchivedStep, StepsRecorded } from "../step-records.ts";
import type { ArchiveConnection } from "./connection.ts";

export class StepTable {
  readonly #statements: ReturnType<typeof prepareAll>;

  constructor(connection: ArchiveConnection) {
    this.#statements = prepareAll(connection);
  }

  insert({ job, task, first, records }: StepsRecorded, index: number, wall: number): void {
    for (const [i, { type, name, value }] of records.entries()) {
      this.#statements.insert.run(job, task, first + i, index, wall, type, name, value);
    }
  }

  after(job: number, task: number, after: number): ArchivedStep[] {
    // The query names these columns. The driver's rows have no prototype.
    const rows = this.#statements.after.all(job, task, after) as ArchivedStep[];
    return rows.map(({ n, wall, type, name, value }) => ({ n, wall, type, name, value }));
  }

  /** Deletes up to `rows` records of a job. */
  remove(job: number, rows: number) {
    return this.#statements.remove.run(job, rows);
  }
}

function prepareAll({ db }: ArchiveConnection) {
  return {
    insert: db.prepare(
      "INSERT INTO step_records (job, task, n, batch, wall, type, name, value) " +
        "VALUES (?, ?, ?, ?, ?, ?, ?, ?)",
    ),
    after: db.prepare(
      "SELECT n, wall, type, name, value FROM step_records " +
        "WHERE job = ? AND task = ? AND n > ? ORDER BY n",
    ),
    remove: db.prepare(
      "DELETE FROM step_records WHERE seq IN (SELECT seq FROM step_records WHERE job = ? LIMIT ?)",
    ),
  };
}
