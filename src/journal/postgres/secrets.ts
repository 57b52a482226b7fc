// The cluster's token and key in the row of `cluster`. They travel only as bound parameters, because a server
// may log statements.

import type { Database } from "./database.ts";
import { sql, type Sql } from "./sql.ts";

export interface StoredSecrets {
  readonly tokenHash: string;
  readonly pin: string;
  /** Null if the masters get it from their environment. So is `key`. */
  readonly token: string | null;
  readonly key: string | null;
}

export function secretsLayout(schema: Sql): Sql {
  return sql`alter table ${schema}.cluster
    add token_hash text, add pin text, add token text, add tls_key text`;
}

export async function selectSecrets(database: Database): Promise<StoredSecrets | undefined> {
  const [row] = await database.read<StoredSecrets>(sql`
    select token_hash as "tokenHash", pin, token, tls_key as key
    from ${database.schema}.cluster where token_hash is not null`);
  return row;
}

/** Stores `next` only if `before` is still there, so a late write harms nothing. Returns what is stored then. */
export async function swapSecrets(
  database: Database,
  before: StoredSecrets | undefined,
  next: StoredSecrets,
): Promise<StoredSecrets | undefined> {
  await database.writeSecrets(
    sql`update ${database.schema}.cluster set token_hash = $1, pin = $2, token = $3, tls_key = $4
      where token_hash is not distinct from $5`,
    [next.tokenHash, next.pin, next.token, next.key, before?.tokenHash ?? null],
  );
  return selectSecrets(database);
}
