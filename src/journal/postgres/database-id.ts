// Distinguishes a schema from its copies. A dump copies every row, and a snapshot or a branch copies even the system
// identifier.

import type { Database } from "./database.ts";
import { sql } from "./sql.ts";

/** The id changes when the server restarts, so it must not be stored. It needs no privilege, and reveals no name. */
export async function selectDatabaseId(database: Database): Promise<string> {
  const [row] = await database.read<{ id: string }>(sql`
    select encode(sha256(convert_to(concat_ws(' ', extract(epoch from pg_postmaster_start_time()),
      current_database(), ${database.schemaName}), 'UTF8')), 'hex') as id`);
  return row?.id ?? "";
}
