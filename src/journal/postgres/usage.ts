// Measures the live bytes of Skein's tables in one statement. Their file sizes would be misleading, because PostgreSQL
// keeps the space of deleted rows for reuse. The outbox belongs to the application, and does not count.

import { batchesBytes, batchesBytesUpTo } from "./batches.ts";
import { bytesAfter, olderCheckpoint } from "./checkpoints.ts";
import type { Database } from "./database.ts";
import { exposureColumns, type Exposure } from "./exposure.ts";
import { logsBytes } from "./logs.ts";
import { sql } from "./sql.ts";

export interface TableBytes extends Partial<Exposure> {
  readonly journalBytes: number;
  readonly objectBytes: number;
  readonly logBytes: number;
  /** Whether commits wait for a standby. A provider that replicates its storage does not show here. */
  readonly hasSynchronousStandby: boolean;
  /** Whether a reader of the schema gets the cluster's token or key. Any master may remove them. */
  readonly hasSecrets: boolean;
}

export interface TableUsage extends TableBytes {
  /** The index of the newest cluster checkpoint, or 0. */
  readonly checkpointIndex: number;
  /** The bytes of the batches after that checkpoint. */
  readonly freshBytes: number;
  /** The bytes of the batches up to the older checkpoint, which only wait for their trim. */
  readonly trimmableBytes: number;
}

/** The sum reads only the small rows that point to the parts, and none of their bytes. */
export async function measureTables(database: Database): Promise<TableUsage> {
  const { schema } = database;
  const newest = sql`(select coalesce(max(index), 0) from ${schema}.checkpoints)`;
  const [row] = await database.bulk<TableUsage>(sql`
    select ${batchesBytes(schema)} as "journalBytes", ${logsBytes(schema)} as "logBytes",
      coalesce(sum(length(bytes)), 0) as "objectBytes",
      ${newest} as "checkpointIndex", ${bytesAfter(schema, newest)} as "freshBytes",
      ${batchesBytesUpTo(schema, olderCheckpoint(schema))} as "trimmableBytes",
      exists (select from ${schema}.cluster where token is not null or tls_key is not null) as "hasSecrets",
      ${exposureColumns(database.schemaName)},
      current_setting('synchronous_standby_names') <> '' as "hasSynchronousStandby"
    from ${schema}.parts`);
  if (!row) throw new Error("the usage query returned no rows");
  return row;
}
