// Keeps a master away from a cluster that has another name, such as a copy of production's database (M13).

import { insertName, readName } from "../../../journal/postgres/cluster-name.ts";
import type { Database } from "../../../journal/postgres/database.ts";
import type { Log } from "../../../lib/log.ts";
import { SkeinError } from "../../../protocol/errors.ts";

export interface GivenName {
  /** From SKEIN_CLUSTER. Only a cluster on PostgreSQL can have a name. */
  readonly clusterName?: string | undefined;
}

/** Returns the stored name. A cluster without one accepts every master. @throws SkeinError `conflict` */
export async function checkName(database: Database, { clusterName }: GivenName) {
  const stored = await readName(database);
  if (stored === undefined || stored === clusterName) return stored;
  const own = clusterName === undefined ? "is not set" : `is "${clusterName}"`;
  const message = `The cluster in schema ${database.schemaName} at ${database.address} is named "${stored}", but SKEIN_CLUSTER ${own}. This may be the wrong database, or a copy whose jobs must not run twice.`;
  const naming = clusterName === undefined ? "set SKEIN_CLUSTER to another name, and " : "";
  throw new SkeinError("conflict", message, {
    hint: `If this master belongs to "${stored}", set SKEIN_CLUSTER=${stored}. If the database is a copy, ${naming}run \`skein cluster discard --database\` to start empty, or \`skein cluster take-over --database\` to run its jobs here.`,
  });
}

/** Names a cluster that has no name. Of two masters that try at the same time, one is refused. */
export async function claimName(database: Database, options: GivenName & { readonly log: Log }) {
  const { clusterName, log } = options;
  if ((await checkName(database, options)) !== undefined || clusterName === undefined) return;
  await insertName(database, clusterName);
  await checkName(database, options);
  log.info("named the cluster; every master now needs this SKEIN_CLUSTER", { name: clusterName });
}

/** Ignoring the name would leave the operator believing that copies are refused. */
export function nameNeedsPostgres(): SkeinError {
  return new SkeinError("usage", "SKEIN_CLUSTER is set, but the journal is not in PostgreSQL.", {
    hint: "Run `skein master --database`, or unset SKEIN_CLUSTER. A cluster on SQLite or etcd cannot be named.",
  });
}
