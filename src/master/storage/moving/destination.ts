// The locations to which a journal can move from SQLite: a prefix in etcd, or a schema in PostgreSQL.

import { withEtcd } from "../../../journal/etcd.ts";
import { beginEtcdJournal, isPrefixEmpty } from "../../../journal/etcd/begin.ts";
import type { EtcdClient } from "../../../journal/etcd/client.ts";
import type { StoredBatch } from "../../../journal/journal.ts";
import { withPostgres } from "../../../journal/postgres.ts";
import { beginPostgresJournal, reserveSchema } from "../../../journal/postgres/begin.ts";
import type { Database } from "../../../journal/postgres/database.ts";
import { findJournal } from "../../../journal/postgres/layout.ts";
import { setMoving } from "../../../journal/postgres/memos.ts";
import { isPostgresUrl } from "../../../locations/journal-url.ts";
import type { Log } from "../../../lib/log.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { storeSecretsOf } from "../disk/cluster-secrets.ts";

export interface DestinationOptions {
  readonly dataDir: string;
  readonly url: string;
  readonly log: Log;
  /** The caller stores everything else too. Masters wait for that, and the directory does not get the URL. */
  readonly isComplete?: boolean;
  /** The secrets that masters get from their variables. PostgreSQL stores only the others. */
  readonly given?: { readonly token?: string | undefined; readonly key?: string | undefined };
}

/** Both calls may be repeated, and throw if the location is already in use by something else. */
export interface Destination {
  /** How the entry `moved` names the location. */
  readonly to: { readonly cluster: string; readonly prefix: string };
  /** Runs while SQLite is still open. */
  claim(journalId: () => Promise<string>): Promise<void>;
  begin(first: StoredBatch): Promise<void>;
}

export function withDestination<T>(
  options: DestinationOptions,
  work: (destination: Destination) => Promise<T>,
): Promise<T> {
  const { url, log } = options;
  if (isPostgresUrl(url))
    return withPostgres(url, (database) => work(inPostgres(database, options)));
  return withEtcd(url, (etcd, { notes }) => {
    for (const note of notes) log.warn("etcd warning", { note });
    return work(inEtcd(etcd));
  });
}

/** The other cluster may be in production, so no hint contains a statement that would delete it. */
const ifUnused =
  "If the cluster there has never been used, see docs/reference/postgresql.md#emptying-the-schema.";

function inPostgres(
  database: Database,
  { dataDir, given, isComplete }: DestinationOptions,
): Destination {
  const { address, schemaName } = database;
  const reserve = async (journalId: string): Promise<boolean> => {
    const isReserved = await reserveSchema(database, journalId);
    if (isReserved && isComplete) await setMoving(database, true);
    if (isReserved) await storeSecretsOf(database, dataDir, given);
    return isReserved;
  };
  return {
    to: { cluster: address, prefix: schemaName },
    async claim(journalId) {
      if (!(await reserve(await journalId()))) throw schemaTaken(database);
    },
    async begin(first) {
      // The operator may have dropped the schema of an interrupted move.
      await reserve(first.journalId);
      if (await beginPostgresJournal(database, first)) return;
      const message = `Another journal has claimed schema ${schemaName} since this move began.`;
      throw new SkeinError("conflict", message, {
        hint: `This move can continue only in that schema. ${ifUnused}`,
      });
    },
  };
}

/** Lets a restore fail before its long work. */
export function checkSchemaUnused(url: string): Promise<void> {
  return withPostgres(url, async (database) => {
    if ((await findJournal(database)) !== undefined) throw schemaTaken(database);
  });
}

function schemaTaken({ address, schemaName }: Database): SkeinError {
  return new SkeinError(
    "conflict",
    `The schema ${schemaName} at ${address} already has a cluster.`,
    {
      hint: `Clusters cannot be merged. Specify another database, or an unused schema with the URL parameter \`skein_schema\`. ${ifUnused}`,
    },
  );
}

function inEtcd(etcd: EtcdClient): Destination {
  const { prefix } = etcd.config;
  return {
    to: { cluster: etcd.clusterId, prefix },
    async claim() {
      if (await isPrefixEmpty(etcd)) return;
      throw new SkeinError("conflict", `etcd already has keys under ${prefix}.`, {
        hint: "End the URL with a prefix that nothing else uses. The journal is still in SQLite.",
      });
    },
    async begin(first) {
      if (await beginEtcdJournal(etcd, first)) return;
      const message = `Another client has written under ${prefix} in etcd since this move began.`;
      throw new SkeinError("conflict", message, {
        hint: `Stop whatever is using the prefix. If its data is not needed, run \`etcdctl del --prefix ${prefix}\`, then rerun this command.`,
      });
    },
  };
}
