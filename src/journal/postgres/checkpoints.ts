// The table `checkpoints`, which has the two newest cluster checkpoints. A row's text names its objects.

import type { Head } from "../journal.ts";
import type { Database } from "./database.ts";
import { deletedPartsMax } from "./parts.ts";
import { sql, type Sql } from "./sql.ts";

export function checkpointsLayout(schema: Sql): Sql {
  return sql`create table ${schema}.checkpoints (index bigint primary key, manifest text not null)`;
}

/** An expression for the index of the older checkpoint. It gives null while there are fewer than two (O12). */
export function olderCheckpoint(schema: Sql): Sql {
  return sql`select index from ${schema}.checkpoints order by index desc offset 1 limit 1`;
}

/** Newest first. */
export async function checkpointRows(database: Database): Promise<string[]> {
  const rows = await database.bulk<{ manifest: string }>(
    sql`select manifest from ${database.schema}.checkpoints order by index desc`,
  );
  return rows.map(({ manifest }) => manifest);
}

export interface NewCheckpoint {
  readonly index: number;
  /** The index of the checkpoint whose history this one continues, or 0. */
  readonly after: number;
  readonly text: string;
  /** Its new objects in `parts`, which a failover of the database may have lost since. */
  readonly parts: readonly { readonly key: string; readonly bytes: number }[];
}

/** Inserts the row and drops the third newest, if the journal has the batch `own` and no later term. */
export async function insertCheckpoint(
  database: Database,
  { index, after, text, parts }: NewCheckpoint,
  own: Pick<Head, "index" | "term" | "hash">,
): Promise<boolean> {
  const { schema } = database;
  const rows = await database.write(sql`
    select from ${schema}.cluster for update;
    insert into ${schema}.checkpoints select ${index}, ${text} from ${schema}.cluster
      where ${index} > ${after} and ${index} >= trimmed
        and ${after} = (select coalesce(max(index), 0) from ${schema}.checkpoints)
        and ${own.term} = (select term from ${schema}.batches order by index desc limit 1)
        and ${own.hash} = (select hash from ${schema}.batches where index = ${own.index})
        and ${parts.reduce((sum, { bytes }) => sum + bytes, 0)} = (
          select coalesce(sum(length(bytes)), 0) from ${schema}.parts
          where key in (${[null, ...parts.map(({ key }) => key)]}));
    delete from ${schema}.checkpoints where index < (${olderCheckpoint(schema)});
    select from ${schema}.checkpoints where manifest = ${text}`);
  return rows.length > 0;
}

/**
 * Deletes an object of a replaced checkpoint, in slices. The statement itself checks that no row names the object,
 * because a failover of the database may have brought that checkpoint back.
 */
export async function deleteReplaced(database: Database, key: string): Promise<void> {
  const { schema } = database;
  const slice = sql`delete from ${schema}.parts where ctid = any (array(
      select ctid from ${schema}.parts where key = ${key} limit ${deletedPartsMax}))
    and not exists (select from ${schema}.checkpoints where strpos(manifest, ${key}) > 0)
    returning 1`;
  while ((await database.write(slice)).length === deletedPartsMax);
}

/** The bytes of the batches after this one. */
export async function bytesSince(database: Database, index: number): Promise<number> {
  const bytes = bytesAfter(database.schema, sql`${index}`);
  const [row] = await database.bulk<{ bytes: number }>(sql`select ${bytes} as bytes`);
  return row?.bytes ?? 0;
}

/** An expression for the bytes of the batches after an index. */
export function bytesAfter(schema: Sql, index: Sql): Sql {
  return sql`coalesce((
    select (select total from ${schema}.batches order by index desc limit 1) - total + length(bytes)
    from ${schema}.batches where index = ${index} + 1), 0)`;
}
