// Refuses a database that cannot provide a journal's guarantees.

import type { Database } from "./database.ts";
import { unusable } from "./errors.ts";
import { sql } from "./sql.ts";

const versionMin = 14;

interface Survey {
  readonly version: number;
  readonly isFlushing: boolean;
  readonly unlogged: string | null;
}

/** Returns advice for the operator, in whole sentences. */
export async function preflight(database: Database, trustsDurability: boolean): Promise<string[]> {
  const { address, schemaName } = database;
  // Neon runs without fsync, because its commits wait for its own storage servers.
  const [found] = await database.read<Survey>(sql`
    select current_setting('server_version_num')::int / 10000 as version,
      current_setting('fsync')::bool or current_setting('neon.timeline_id', true) is not null as "isFlushing",
      (select min(relname::text) from pg_class c join pg_namespace n on n.oid = relnamespace
        where nspname = ${schemaName} and relkind = 'r' and relpersistence <> 'p') as unlogged`);
  if (!found || found.version < versionMin) {
    const why = `the server is PostgreSQL ${found?.version}`;
    throw unusable(address, why, `Use version ${versionMin} or later`);
  }
  if (found.unlogged !== null) {
    const table = `${schemaName}.${found.unlogged}`;
    const why = `the table ${table} is unlogged, so a crash would empty it`;
    throw unusable(address, why, `Run \`ALTER TABLE ${table} SET LOGGED\``);
  }
  if (found.isFlushing) return [];
  if (trustsDurability)
    return ["PostgreSQL is running with fsync=off, which the URL allows with durability=trust."];
  throw unusable(
    address,
    "the server is running with fsync=off, so a power failure would lose acknowledged work",
    "Turn fsync on. If the provider makes commits durable in another way, add `durability=trust` to the URL's parameters",
  );
}
