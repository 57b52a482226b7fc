// Reads the identity of a journal in PostgreSQL. No part changes with a restart, a crash or any form of VACUUM.
//
//     system     the server's system identifier    a dump into a new server, pg_upgrade
//     timeline   the timeline of the WAL           a recovery to an earlier time, a promotion
//     branch     Neon's timeline                   a branch or a restore there, which keeps all other parts
//     database   the database's oid                CREATE DATABASE … TEMPLATE
//     row        the table and xmin of the seal    any dump, even one with only the data
//
// The seal is a memo that is never updated, so only a copy gives it another xmin.

import type { Identity } from "../journal.ts";
import type { Database } from "./database.ts";
import { DatabaseFailure } from "./errors.ts";
import { sql, type Sql } from "./sql.ts";

export async function readIdentity(database: Database): Promise<Identity> {
  const found = await selectIdentity(database);
  if ("row" in found) return found;
  try {
    await database.write(
      sql`insert into ${database.schema}.memos values ('seal', '') on conflict do nothing`,
    );
  } catch (error) {
    // A database that refuses writes refuses the election too, which reports the reason.
    if (!(error instanceof DatabaseFailure) || error.kind === "away") throw error;
  }
  return selectIdentity(database);
}

/** A statement that makes the next master treat the journal as a copy. */
export function breakSeal(schema: Sql): Sql {
  return sql`delete from ${schema}.memos where name = 'seal'`;
}

async function selectIdentity(database: Database): Promise<Identity> {
  const [row] = await database.read<Record<string, string | null>>(sql`
    do $$ begin
      ${attempt(sql`'skein.system'`, sql`(pg_control_system()).system_identifier::text`)}
      ${attempt(sql`'skein.timeline'`, sql`left(pg_walfile_name(pg_current_wal_lsn()), 8)`)}
      ${attempt(sql`'skein.database'`, sql`(select oid::text from pg_database where datname = current_database())`)}
    end $$;
    select current_setting('skein.system', true) as system, current_setting('skein.timeline', true) as timeline,
      current_setting('neon.timeline_id', true) as branch, current_setting('skein.database', true) as database,
      (select tableoid || '/' || xmin from ${database.schema}.memos where name = 'seal') as row`);
  return Object.fromEntries(
    Object.entries(row ?? {}).flatMap(([part, value]) => (value ? [[part, value]] : [])),
  );
}

/** A managed database may revoke, remove or disable a function. That must neither fail the read nor fill its log. */
function attempt(setting: Sql, value: Sql): Sql {
  return sql`begin perform set_config(${setting}, ${value}, true); exception when others then null; end;`;
}
