// The cluster's name (M13). It is a memo, so it needs no feature level, and a master can read it without the state.

import { emptyHead } from "../journal.ts";
import type { Database } from "./database.ts";
import { breakSeal } from "./identity.ts";
import { readMemos } from "./memos.ts";
import { sql } from "./sql.ts";

export async function readName(database: Database): Promise<string | undefined> {
  return (await readMemos(database)).get("cluster");
}

/** Does nothing if the cluster has a name already. */
export async function insertName(database: Database, name: string): Promise<void> {
  await database.write(
    sql`insert into ${database.schema}.memos values ('cluster', ${name}) on conflict do nothing`,
  );
}

/** Every master reads the journal's size once per second. The rest is a margin for a busy one. */
const watchMs = 6_000;
const pollMs = 10;

/**
 * Replaces the name in one transaction, and returns false instead if a master is running. With `journalId`, it also
 * deletes all data. The tables are truncated, not dropped, so that the application keeps its grants.
 * Otherwise a new name opens a commit loss, because the database may be a copy that has the original's identity.
 *
 * A copy has the original's lease and addresses, and a leader that is idle and alone appends nothing. So this locks
 * the journal and watches for a session that waits for it. That finds masters of any version and role, even behind a
 * pooler, and delays the first of them by one poll.
 */
export async function replaceName(
  database: Database,
  name: string,
  journalId?: string,
): Promise<boolean> {
  const { schema } = database;
  const batches = sql`${schema}.batches`;
  const reset = (id: string) => sql`
    truncate ${batches}, ${schema}.checkpoints, ${schema}.logs, ${schema}.memos, ${schema}.outbox, ${schema}.parts;
    insert into ${batches} values (0, 0, 0, ${emptyHead.hash}, ${emptyHead.batchId}, '');
    with former as (delete from ${schema}.cluster returning layout)
      insert into ${schema}.cluster (journal_id, layout) select ${id}, layout from former;`;
  const rows = await database.write(sql`
    lock table ${batches} in access exclusive mode;
    do $$ declare ends timestamptz := clock_timestamp() + ${watchMs} * interval '1 ms'; begin
      while clock_timestamp() < ends loop
        if exists (select from pg_locks where not granted and relation = ${batches.sql}::regclass
          and database = (select oid from pg_database where datname = current_database())
          and mode in ('AccessShareLock', 'RowExclusiveLock')) then return;
        end if;
        perform pg_sleep(${pollMs} / 1000.0);
      end loop;
      ${journalId === undefined ? sql`` : reset(journalId)}
      if not exists (select from ${schema}.memos where name = 'cluster' and text = ${name}) then
        ${breakSeal(schema)};
      end if;
      insert into ${schema}.memos values ('cluster', ${name}) on conflict (name) do update set text = excluded.text;
      perform set_config('skein.renamed', 'on', true);
    end $$;
    select where current_setting('skein.renamed', true) = 'on'`);
  return rows.length > 0;
}
