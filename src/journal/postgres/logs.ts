// The table `logs`, a queue of opaque rows. Each row has the running total of bytes, so the table's size costs two
// lookups. Rows are added under a lock, so they become visible in the order of their ids, and a reader needs only a
// cursor. An id is at least the server's time, so that ids still rise after the table was emptied or restored.

import type { Database } from "./database.ts";
import { sql, type Sql } from "./sql.ts";

export interface LogRow {
  readonly id: number;
  /** Null if the reader wrote this row itself. */
  readonly bytes: Uint8Array | null;
}

export interface LogTable {
  add(wall: number, bytes: Uint8Array): Promise<void>;
  after(id: number): Promise<{ readonly rows: readonly LogRow[]; readonly hasMore: boolean }>;
  /** Deletes the oldest rows that are older than `before`, or are not among the newest `bytesMax`. */
  prune(ask: { readonly before: number; readonly bytesMax: number }): Promise<void>;
}

const sliceRows = 200;
const readBytes = 1024 * 1024;

export function logsLayout(schema: Sql): Sql {
  return sql`
    create table ${schema}.logs (
      id bigint primary key, total bigint not null, wall bigint not null, writer text not null, bytes bytea not null);
    alter table ${schema}.logs alter bytes set storage external`;
}

export function logsBytes(schema: Sql): Sql {
  return sql`coalesce(${last(schema, sql`total`)}
    - (select total - length(bytes) from ${schema}.logs order by id limit 1), 0)`;
}

function last(schema: Sql, column: Sql): Sql {
  return sql`coalesce((select ${column} from ${schema}.logs order by id desc limit 1), 0)`;
}

/** `writer` names the process that calls. */
export function logTable(database: Database, writer: string): LogTable {
  const { schema, schemaName } = database;
  const [lastId, total] = [last(schema, sql`id`), last(schema, sql`total`)];
  return {
    async add(wall, bytes) {
      await database.write(sql`
        select pg_advisory_xact_lock(hashtext('skein logs'), hashtext(${schemaName}));
        insert into ${schema}.logs select greatest(${lastId} + 1, extract(epoch from now()) * 1000),
          ${total} + ${bytes.length}, ${[Math.trunc(wall), writer, bytes]}`);
    },
    async after(id) {
      const rows = await database.bulk<LogRow & { hasMore: boolean }>(sql`
        with next as (select *, sum(length(bytes)) filter (where writer <> ${writer})
            over (order by id rows between unbounded preceding and 1 preceding) as earlier
          from (select * from ${schema}.logs where id > ${id} order by id limit ${sliceRows}) slice)
        select id, case when writer <> ${writer} then bytes end as bytes, id < ${lastId} as "hasMore"
        from next where coalesce(earlier, 0) < ${readBytes} order by id`);
      return { rows, hasMore: rows.at(-1)?.hasMore ?? false };
    },
    async prune({ before, bytesMax }) {
      const slice = sql`delete from ${schema}.logs where id <= (
          select max(id) from (select * from ${schema}.logs order by id limit ${sliceRows}) oldest
          where wall < ${Math.trunc(before)} or total - length(bytes) < ${total} - ${bytesMax})
        returning 1`;
      while ((await database.write(slice)).length === sliceRows);
    },
  };
}
