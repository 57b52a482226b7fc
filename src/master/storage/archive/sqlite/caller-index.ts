// Finds jobs by their callers' ids, through the index of hashes, and builds the filter of all ids. Only flushed
// rows are visible here. The row decides, so a job that is pruned or deleted has no id anymore.

import type { CallerRef } from "../../../../protocol/apps/caller-id.ts";
import type { CallerJob } from "../archive.ts";
import { addTo, createBits, type FilterBits } from "../id-filter.ts";
import type { ArchiveConnection } from "./connection.ts";
import { hashOfCallerId, inHashes, numberOfKey, type JobHashes } from "./job-hashes.ts";
import { endStateAt } from "./wire.ts";

type FoundRow = [
  number: number,
  id: string,
  state: number,
  callKey: string | null,
  tenant: string | null,
];

const sliceMs = 5;
const sliceRows = 2_000;

export class CallerIndex {
  readonly #statements: ReturnType<typeof prepareAll>;
  readonly #hashes: JobHashes;
  readonly #pause: () => Promise<void>;

  /** `pause` yields to other work. It rejects if the archive can no longer be read. */
  constructor(connection: ArchiveConnection, hashes: JobHashes, pause: () => Promise<void>) {
    this.#statements = prepareAll(connection);
    this.#hashes = hashes;
    this.#pause = pause;
  }

  async find(callers: readonly CallerRef[]): Promise<(CallerJob | null)[]> {
    const found: (CallerJob | null)[] = [];
    let until = performance.now() + sliceMs;
    for (const { task, id } of callers) {
      const asked = { $hash: hashOfCallerId(id), $task: task, $id: id };
      const row = this.#statements.find.get(asked) as FoundRow | undefined;
      found.push(row ? jobOf(row) : null);
      if (performance.now() < until) continue;
      await this.#pause();
      until = performance.now() + sliceMs;
    }
    return found;
  }

  /** Whether another job has, or has had, this caller's id. */
  isShared(job: number, { task, id }: CallerRef): boolean {
    return this.#statements.other.get(hashOfCallerId(id), job, task, id) !== undefined;
  }

  /** The filter is sized for all jobs, because counting those with an id would take a second pass. */
  async filter(): Promise<FilterBits> {
    const bits = createBits(this.#hashes.spans().reduce((sum, { jobs }) => sum + jobs, 0));
    for (let after = 0; ; await this.#pause()) {
      const rows = this.#statements.after.all(after) as unknown as [
        number,
        string,
        string | null,
      ][];
      for (const [number, task, id] of rows) {
        if (id !== null) addTo(bits, { task, id });
        after = number;
      }
      if (rows.length < sliceRows) return bits;
    }
  }
}

function jobOf([number, id, state, callKey, tenant]: FoundRow): CallerJob {
  const ended = state ? endStateAt(state - 1) : null;
  return { number, id, state: ended, callKey: callKey ?? undefined, tenant: tenant ?? undefined };
}

function prepareAll({ db }: ArchiveConnection) {
  const prepare = (sql: string) => {
    const statement = db.prepare(sql);
    statement.setReturnArrays(true);
    return statement;
  };
  const task = "(SELECT text ->> 1 FROM job_groups WHERE job_groups.id = job_group)";
  return {
    // Millions of jobs may have had one id. In the order of the index, the search ends at the newest.
    find: prepare(
      `SELECT number, id, state, own ->> '$.callKey', own ->> '$.tenant' ` +
        `FROM spans CROSS JOIN hashes ON ${inHashes("span", "$hash")} ` +
        `CROSS JOIN job_rows ON number = ${numberOfKey} WHERE own ->> '$.callerId' = $id ` +
        `AND own ->> '$.retriedBy' IS NULL AND own ->> '$.idReusedBy' IS NULL ` +
        `AND ${task} = $task ORDER BY span DESC, key DESC LIMIT 1`,
    ),
    other: prepare(
      `SELECT 1 FROM spans CROSS JOIN hashes ON ${inHashes("span", "?1")} AND ${numberOfKey} <> ?2 ` +
        `CROSS JOIN job_rows ON number = ${numberOfKey} ` +
        `WHERE ${task} = ?3 AND own ->> '$.callerId' = ?4`,
    ),
    after: prepare(
      `SELECT number, ${task}, own ->> '$.callerId' FROM job_rows WHERE number > ? ORDER BY number LIMIT ${sliceRows}`,
    ),
  };
}
