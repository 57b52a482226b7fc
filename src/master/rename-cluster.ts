// `skein cluster take-over` and `skein cluster discard`: give the cluster in a database another name (M13).
//
// Neither command opens the bucket. Discarding also draws a new journal id, which is the prefix of every key that
// a cluster lists, writes or deletes there.

import { newJournalId } from "../journal/batch.ts";
import { withPostgres } from "../journal/postgres.ts";
import { readName, replaceName } from "../journal/postgres/cluster-name.ts";
import type { Database } from "../journal/postgres/database.ts";
import { findJournal } from "../journal/postgres/layout.ts";
import { readMemos } from "../journal/postgres/memos.ts";
import { selectToken } from "../journal/postgres/secrets.ts";
import { shellWord } from "../text/shell/command-line.ts";
import { SkeinError } from "../protocol/errors.ts";
import { readCheckpoints } from "./storage/checkpoints/manifest.ts";

export interface RenameOptions {
  readonly url: string;
  readonly name: string;
  /** Takes over a cluster even though it has a bucket. */
  readonly force?: boolean | undefined;
  /** Discards only if this is the `confirmationOf` the database's address. */
  readonly confirm?: string | undefined;
}

export interface Renamed {
  readonly formerName: string | null;
  /** An earlier run has made the change. */
  readonly wasDone: boolean;
}

/** Keeps the jobs. Safe to repeat. */
export function takeOverCluster({ url, name, force }: RenameOptions): Promise<Renamed> {
  return withPostgres(url, async (database) => {
    const formerName = await findName(database);
    const wasDone = formerName === name;
    // A database that 0.9.0 used last has no memo.
    const bucket =
      (await readMemos(database)).get("bucket") ?? (await readCheckpoints(database))[0]?.bucket;
    if (bucket !== undefined && !force && !wasDone) throw sharesBucket(bucket);
    if (!(await replaceName(database, name))) throw inUse(database);
    return { formerName, wasDone };
  });
}

/** Leaves an empty cluster without secrets. Safe to repeat until a master has started. */
export function discardCluster({ url, name, confirm }: RenameOptions): Promise<Renamed> {
  return withPostgres(url, async (database) => {
    const formerName = await findName(database);
    const wasDone = formerName === name;
    if (wasDone && (await selectToken(database))) throw ownCluster(database, name);
    if (wasDone) return { formerName, wasDone };
    if (confirm !== confirmationOf(database.address)) throw unconfirmed(database, formerName);
    if (!(await replaceName(database, name, newJournalId()))) throw inUse(database);
    return { formerName, wasDone };
  });
}

/**
 * Returns the host, port and database of an address. A copy has the original's name and data, so only its address
 * distinguishes it from an original whose masters are down. Unlike a plain "yes", it also protects a script from a wrong
 * URL.
 */
export function confirmationOf(address: string): string {
  return address.replace(/^\w+:\/\//, "").replace(/\?.*/, "");
}

async function findName(database: Database): Promise<string | null> {
  if ((await findJournal(database)) !== undefined) return (await readName(database)) ?? null;
  throw new SkeinError("not_found", `There is no cluster in ${locationOf(database)}.`, {
    hint: "Check the URL. A new cluster gets its name from its first master.",
  });
}

function inUse(database: Database): SkeinError {
  const message = `A leader or another process is using the journal in ${locationOf(database)}. Nothing was changed.`;
  return new SkeinError("conflict", message, {
    hint: "Check that the URL is that of the copy, not of the original. If it is correct, stop this database's masters first.",
  });
}

function unconfirmed(database: Database, name: string | null): SkeinError {
  const cluster = name === null ? "the unnamed cluster" : `the cluster "${name}"`;
  const message = `This would permanently delete ${cluster} in ${locationOf(database)}, with all its jobs, schedules and secrets. Nothing was changed, because --confirm does not name this database.`;
  return new SkeinError("usage", message, {
    hint: `Check that this is the copy, not the original. Then use --confirm ${shellWord(confirmationOf(database.address))}.`,
  });
}

function ownCluster(database: Database, name: string): SkeinError {
  const message = `The cluster in ${locationOf(database)} is already named "${name}", so its jobs are not another cluster's. Nothing was changed.`;
  return new SkeinError("conflict", message, {
    hint: "Check the URL. If this database is a copy, set SKEIN_CLUSTER to a name other than the original's.",
  });
}

function sharesBucket(bucket: string): SkeinError {
  const message = `This cluster stores data in ${bucket}, which its original may still use. Both would then stop freeing space, and each could delete the other's data during a long outage. Nothing was changed.`;
  return new SkeinError("conflict", message, {
    hint: "If no other cluster will use this data again, add --force. For a second cluster with the same jobs, use `skein backup` and `skein restore`.",
  });
}

function locationOf({ schemaName, address }: Database): string {
  return `schema ${schemaName} at ${address}`;
}
