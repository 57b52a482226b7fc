// The table `memos`, for the masters' addresses and for the short strings that a master on another engine stores in its
// data directory.

import type { Database } from "./database.ts";
import { sql, type Sql } from "./sql.ts";

export function memosLayout(schema: Sql): Sql {
  return sql`create table ${schema}.memos (name text primary key, text text not null)`;
}

export async function readMemos(database: Database): Promise<ReadonlyMap<string, string>> {
  const rows = await database.read<{ name: string; text: string }>(
    sql`select name, text from ${database.schema}.memos`,
  );
  return new Map(rows.map(({ name, text }) => [name, text]));
}

export async function writeMemo(database: Database, name: string, text: string): Promise<void> {
  await database.write(sql`insert into ${database.schema}.memos values (${name}, ${text})
    on conflict (name) do update set text = excluded.text`);
}

export async function deleteMemo(database: Database, name: string): Promise<void> {
  await database.write(sql`delete from ${database.schema}.memos where name = ${name}`);
}

/** Whether `skein journal move --database` has yet to store what masters need. */
export async function isMoving(database: Database): Promise<boolean> {
  return (await readMemos(database)).has("moving");
}

export async function setMoving(database: Database, isSet: boolean): Promise<void> {
  if (isSet) await writeMemo(database, "moving", "");
  else await deleteMemo(database, "moving");
}

/** Where clients find the cluster. */
export interface Addresses {
  /** The term of the leader that wrote this. */
  readonly term: number;
  /** The masters' private addresses, beginning with the leader's. */
  readonly masters: readonly string[];
  /** The origin of the router in front of the leader, if it has one. */
  readonly publicUrl?: string | undefined;
}

/** Returns undefined until a leader has published them. */
export async function readAddresses(database: Database): Promise<Addresses | undefined> {
  const text = (await readMemos(database)).get("addresses");
  // Only `writeAddresses` writes this row.
  return text === undefined ? undefined : (JSON.parse(text) as Addresses);
}

/**
 * Returns false if the journal has a later term, or the row a later record. A write that has timed out may still
 * land, so `revision` orders those of one term.
 */
export async function writeAddresses(
  database: Database,
  record: Addresses & { readonly revision: number },
): Promise<boolean> {
  const { schema } = database;
  const rows = await database.write(sql`
    insert into ${schema}.memos as stored select 'addresses', ${JSON.stringify(record)}
      where ${record.term} = (select term from ${schema}.batches order by index desc limit 1)
    on conflict (name) do update set text = excluded.text
      where (${record.term}, ${record.revision}) >
        ((stored.text::json->>'term')::bigint, coalesce((stored.text::json->>'revision')::bigint, 0))
    returning 1`);
  return rows.length > 0;
}
