// The table `memos`, for the short texts that a master on another engine remembers in its folder.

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
