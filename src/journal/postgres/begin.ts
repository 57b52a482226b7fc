// Creates a journal that starts at a later index, for a move from SQLite (M3). The move first reserves the schema. The
// schema then has the journal's id but no row in `batches`, so no master can open it or create another cluster in it.

import type { StoredBatch } from "../journal.ts";
import { selectEnds } from "./batches.ts";
import type { Database } from "./database.ts";
import { createJournal, findOwner } from "./layout.ts";
import { sql } from "./sql.ts";

/** Idempotent. Returns false if the schema has another journal, or if this journal already has batches. */
export async function reserveSchema(database: Database, journalId: string): Promise<boolean> {
  await createJournal(database, journalId, sql`delete from ${database.schema}.batches`);
  return (await findOwner(database)) === journalId && !(await selectEnds(database));
}

/** Idempotent, however far the journal has grown. Returns false if it began with another batch. */
export async function beginPostgresJournal(database: Database, first: StoredBatch) {
  const { schema } = database;
  const { journalId, index, term, hash, batchId, encoded } = first;
  // A retry writes again, because the first try may not have reached a standby.
  const rows = await database.write(sql`
    with claimed as (
      update ${schema}.cluster set begun = ${hash}, trimmed = ${index - 1}
      where journal_id = ${journalId} and begun is null and not exists (select from ${schema}.batches)
      returning 1)
    insert into ${schema}.batches select ${[index, term, encoded.length, hash, batchId, encoded]} from claimed;
    update ${schema}.cluster set barrier = barrier + 1 where begun = ${hash} returning 1`);
  return rows.length > 0;
}
