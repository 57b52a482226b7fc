// Rewinds an archive to the last batch on which it agrees with its journal, or to the last one before a gap. This
// runs while the archive is being opened.

import { agreedJobs, type Agreed } from "../agreed.ts";
import { takeoverFields } from "../job-json.ts";
import type { ArchiveConnection } from "./connection.ts";
import { setWatermark } from "./layouts.ts";
import { blockAt, inputAt } from "./task-reads.ts";
import { ArchiveStore } from "./store.ts";

export function takeBack(connection: ArchiveConnection, to: Agreed): void {
  const { db } = connection;
  const store = new ArchiveStore(connection);
  const run = (sql: string, ...values: (number | bigint | string)[]) =>
    db.prepare(sql).run(...values);
  store.begin();
  const next = blockAt({ index: to.index + 1, n: 0 });
  run("DELETE FROM blocks WHERE at >= ?", next);
  run("DELETE FROM timeline WHERE at >= ?", next);
  for (const table of ["step_records", "attempt_facts", "cache_keys"])
    run(`DELETE FROM ${table} WHERE batch > ?`, to.index);
  // Attempt rows store their batch's wall clock time, but not its index.
  run("DELETE FROM attempts WHERE ended > ?", to.wall);
  run("DELETE FROM lacks WHERE first > ?", to.index);
  run("UPDATE lacks SET last = ? WHERE last > ?", to.index, to.index);
  store.tasks.takeBack(to.wall);
  const undoTakeovers = (field: string) => {
    const sql =
      `UPDATE job_rows SET own = json_remove(own, '$.${field}') ` +
      `WHERE own ->> '$.${field}' IN (SELECT id FROM job_rows WHERE number >= ?) RETURNING number`;
    return db.prepare(sql).all(to.nextJob) as { number: number }[];
  };
  undoTakeovers(takeoverFields.idReused);
  const retried = [takeoverFields.retried, takeoverFields.replaced].flatMap(undoTakeovers);
  for (const { number } of retried) store.jobs.regroup(number);
  // The numbers of later jobs will be reused, so nothing of these jobs may be left.
  store.jobs.removeFrom(to.nextJob);
  while (store.clearSlice(sliceRows));
  // A job that began in a gap has no row until it ends, but it may have inputs.
  run("DELETE FROM inputs WHERE at >= ?", inputAt(to.nextJob, 0));
  for (const job of agreedJobs(to)) {
    const { number, tasks } = job;
    store.jobs.reopen(job, to.index);
    // Later inputs may arrive again, split into different parts.
    const [from, end] = [inputAt(number, tasks), inputAt(number + 1, 0)];
    run("DELETE FROM inputs WHERE at >= ? AND at < ?", from, end);
  }
  store.jobs.commit();
  store.activity.takeBack(to.wall);
  const meta = "UPDATE meta SET value = ? WHERE key = ";
  run(setWatermark, to.index);
  run(`${meta}'timeline_memory'`, "[]");
  run(`${meta}'timeline_floor' AND CAST(value AS INTEGER) > ?`, `${to.index}.0`, to.index);
  db.exec("COMMIT");
}

const sliceRows = 1_000;
