// The tables of ../attempt-facts.ts.

import type { AttemptFacts, CacheKey } from "../../../../protocol/compute/facts.ts";
import type { CacheEntry, FactsRecorded } from "../attempt-facts.ts";
import type { ArchiveConnection } from "./connection.ts";

type KeyRow = Pick<CacheEntry, "code" | "job" | "task"> & Record<"origin" | "payloads", string>;

export class FactTables {
  readonly #statements: ReturnType<typeof prepareAll>;
  readonly #idOf: (job: number) => string | undefined;

  constructor(connection: ArchiveConnection, idOf: (job: number) => string | undefined) {
    this.#statements = prepareAll(connection);
    this.#idOf = idOf;
  }

  insert({ job, by, facts, payloads }: FactsRecorded, index: number, wall: number): void {
    const { insert, setKey } = this.#statements;
    const id = this.#idOf(job);
    for (const one of facts) {
      const { task, attempt, cache } = one;
      insert.run(job, task, attempt, index, JSON.stringify(one));
      if (!cache || cache.unstored || id === undefined) continue;
      const { key, origin = { job: id, task, wall } } = cache;
      const texts = [JSON.stringify(origin), JSON.stringify(payloads)];
      setKey.run(by, key.input, key.code, job, task, index, ...texts, cache.origin ? 0 : 1);
    }
  }

  of(job: number, task: number, count = 1): AttemptFacts[] {
    const rows = this.#statements.of.all(job, task, task + count) as { json: string }[]; // as the query says
    return rows.map(({ json }) => JSON.parse(json));
  }

  cached(by: string, { input, code }: CacheKey): CacheEntry | undefined {
    const { exact, nearest } = this.#statements;
    const row = (exact.get(by, input, code) ?? nearest.get(by, input)) as KeyRow | undefined;
    return row && { ...row, origin: JSON.parse(row.origin), payloads: JSON.parse(row.payloads) };
  }

  /** Deletes up to `rows` rows of a job from each table. */
  remove(job: number, rows: number) {
    return this.#statements.removals.map((removal) => removal.run(job, rows));
  }
}

function prepareAll({ db }: ArchiveConnection) {
  // The rows of a deleted job are cleared later, in slices.
  const find =
    "SELECT code, job, task, origin, payloads FROM cache_keys " +
    "WHERE job NOT IN deleted AND principal = ? AND input = ?";
  return {
    insert: db.prepare("INSERT INTO attempt_facts VALUES (?, ?, ?, ?, ?)"),
    of: db.prepare(
      "SELECT json FROM attempt_facts WHERE job = ? AND task >= ? AND task < ? ORDER BY task, attempt",
    ),
    setKey: db.prepare(
      "INSERT INTO cache_keys VALUES (?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE " +
        "SET (job, task, batch, origin, payloads) = " +
        "(excluded.job, excluded.task, excluded.batch, excluded.origin, excluded.payloads) " +
        "WHERE ? OR origin = excluded.origin",
    ),
    exact: db.prepare(`${find} AND code = ?`),
    nearest: db.prepare(`${find} ORDER BY job DESC LIMIT 1`),
    removals: ["attempt_facts", "cache_keys"].map((table) =>
      db.prepare(
        `DELETE FROM ${table} WHERE rowid IN (SELECT rowid FROM ${table} WHERE job = ? LIMIT ?)`,
      ),
    ),
  };
}
