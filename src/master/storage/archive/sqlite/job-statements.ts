// The SQL statements of the table of jobs.

import { archiveLimits } from "../archive.ts";
import type { ArchiveConnection } from "./connection.ts";
import { inHashes, numberOfKey } from "./job-hashes.ts";
import { columnCount } from "./job-row.ts";

/** What deleting a job needs to know. Rows come as arrays, because the driver builds those much faster. */
// oxfmt-ignore
export type ExpiredJobRow = [
  number: number, group: number, kind: number | null, state: number, ended: number, bytes: number,
  spilled: number, retired: number, mayBeChild?: number, id?: string, mayBeUnique?: number,
];

// oxfmt-ignore
export type HeadRow = [
  number: number, id: string, kind: number | null, own: string, labels: string, progress: string,
  created: number, bytes: number,
];

export function prepareAll({ db }: ArchiveConnection) {
  const doomed = (where: string, more = "NULL") => {
    const columns = `number, job_group, kind, state, ended, bytes, spilled, retired, instr(labels, '"flow"')`;
    const statement = db.prepare(`SELECT ${columns}, ${more} FROM job_rows WHERE ${where}`);
    statement.setReturnArrays(true);
    return statement;
  };
  const hashed =
    `FROM spans CROSS JOIN hashes ON ${inHashes("span", "$first", "$last")} ` +
    `CROSS JOIN job_rows ON number = ${numberOfKey} WHERE id >= $from AND id < $to`;
  const heads = (from: string) => {
    const columns = "number, job_rows.id, kind, own, labels, progress, created, bytes";
    const statement = db.prepare(`SELECT ${columns} ${from}`);
    statement.setReturnArrays(true);
    return statement;
  };
  const byNumber = db.prepare("SELECT * FROM job_rows WHERE number = ?");
  byNumber.setReturnArrays(true);
  const marks = Array.from({ length: columnCount }, () => "?");
  return {
    removeOne: db.prepare("DELETE FROM job_rows WHERE number = ?"),
    insert: db.prepare(`INSERT OR FAIL INTO job_rows VALUES (${marks.join(", ")})`),
    retire: db.prepare("UPDATE OR FAIL job_rows SET retired = 1 WHERE number = ?"),
    setMeta: db.prepare("UPDATE meta SET value = ? WHERE key = ?"),
    byNumber,
    head: heads("FROM job_rows WHERE number = ?"),
    heads: heads("FROM json_each(?) AS one CROSS JOIN job_rows ON number = one.value"),
    headWithId: heads(
      `FROM spans CROSS JOIN hashes ON ${inHashes("span", "?1")} ` +
        `CROSS JOIN job_rows ON number = ${numberOfKey} WHERE id = ?2 ORDER BY span DESC`,
    ),
    byId: db.prepare(`SELECT number ${hashed} ORDER BY span DESC LIMIT 1`),
    byPrefix: db.prepare(
      `SELECT DISTINCT number ${hashed} ORDER BY id LIMIT ${archiveLimits.jobsMatchedMax}`,
    ),
    // The second item of `progress` is the number of tasks.
    endedBy: db.prepare(
      `SELECT 1 ${hashed} AND span >= $span AND retired = 1 ` +
        "AND iif(worker = $worker, progress ->> 1, 0) = 1 ORDER BY span DESC",
    ),
    oldest: doomed(
      "retired = 1 AND ended < ? AND (ended, number) > (?, ?) ORDER BY ended, number LIMIT ?",
    ),
    one: doomed("number = ?", "id, instr(own, '\"unique\":')"),
    unretired: doomed("number = ? AND retired = 0"),
    from: doomed("number >= ?"),
    remove: db.prepare("DELETE FROM job_rows WHERE number IN (SELECT value FROM json_each(?))"),
    leave: db.prepare("INSERT OR IGNORE INTO deleted VALUES (?)"),
  };
}
