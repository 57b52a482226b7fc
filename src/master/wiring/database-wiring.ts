// Connects the parts that keep logs and addresses in PostgreSQL, and that monitor its space.

import { join } from "node:path";
import { bytesPerLeanJob, bytesPerRun } from "../../core/columns.ts";
import type { State } from "../../core/state.ts";
import { databaseOf } from "../../journal/postgres/database.ts";
import { logTable } from "../../journal/postgres/logs.ts";
import { writeAddresses } from "../../journal/postgres/memos.ts";
import { measureTables } from "../../journal/postgres/usage.ts";
import { systemClock as clock } from "../../lib/clock.ts";
import { limits } from "../../protocol/limits.ts";
import { AddressPublisher } from "../masters/address-publisher.ts";
import { freshLeader } from "../masters/leading/known-leader.ts";
import { isLinked } from "../masters/peers/addresses.ts";
import { DatabaseQuota, type MasterContent } from "../storage/disk/database-quota.ts";
import { cutoffToFree } from "../storage/disk/value-retention.ts";
import { DatabaseLogs } from "../storage/logs/database-logs.ts";
import { addressesOf } from "../workers/greeting.ts";
import type { Wiring } from "./context.ts";
import type { Master, Stores } from "./parts.ts";

export function wireDatabase(wiring: Wiring): Master["database"] {
  const { stores, loop, log, identity, dir, parts } = wiring;
  const database = databaseOf(stores.journal);
  if (!database) {
    if (stores.databaseBytesMax)
      log.warn("--database-max is ignored: the journal is not in PostgreSQL");
    return undefined;
  }
  const shared = { clock, log, leads: () => loop.leads };
  const room = new DatabaseQuota({
    ...shared,
    bytesMax: stores.databaseBytesMax ?? limits.databaseBytesMax,
    async measure() {
      const { checkpointIndex, ...tables } = await measureTables(database);
      // A standby must prune as the leader does, so it needs the sizes of the newest checkpoint too.
      const { checkpoints } = stores;
      const isKnown = checkpointIndex === (checkpoints?.facts.newest?.index ?? 0);
      if (!loop.leads && !isKnown) await checkpoints?.read();
      return tables;
    },
    content: () => loop.peek((state) => contentOf(stores, state)),
    backlogBytes: () => loop.peek(backlogBytes),
    cutoffToFree: (bytes) =>
      loop.peek((state) => cutoffToFree(state, bytes, stores.retentionClock.wall())),
    boundHistory(bytes) {
      const { checkpoints } = parts();
      if (checkpoints && !stores.objects.bucket) checkpoints.historyBytesMax = bytes;
    },
    checkpoint: async () => stores.checkpoints?.make(),
  });
  const logs = new DatabaseLogs({
    ...shared,
    table: logTable(database, identity.incarnation),
    store: stores.logStore,
    cursorFile: join(dir, "logs", "replayed"),
    retentionClock: stores.retentionClock,
    isCovered: () => freshLeader(parts()) !== undefined && isLinked(parts()),
    bytesMax: () => room.facts?.logBytesMax ?? limits.databaseLogsBytesMax,
  });
  return { room, logs };
}

export function publishAddresses(master: Master, closer: AsyncDisposableStack): void {
  const { journal, loop, identity, settings, log } = master;
  const database = databaseOf(journal);
  if (!database) return;
  const recordOf = (state: State) => ({
    term: state.term,
    masters: [...new Set([...identity.addresses, ...addressesOf(state, master.unconfirmed)])],
    publicUrl: settings.publicUrl,
  });
  master.publisher = new AddressPublisher({
    clock,
    log,
    current: () => (loop.leads ? loop.peek(recordOf) : undefined),
    isDatabaseFailing: () => journal.failure !== undefined,
    write: (record) => writeAddresses(database, record),
  });
  closer.defer(() => master.publisher?.stop());
}

function contentOf({ archive, checkpoints, objects }: Stores, state: State): MasterContent {
  const { newest, databaseBytes = 0, databaseHistoryBytes = 0 } = checkpoints?.facts ?? {};
  // The extent is that of the archive's last commit, which may lack the newest inputs.
  const { extent, queuedBytes } = archive;
  const waiting = Math.min(backlogBytes(state), extent.unretiredBytes + queuedBytes);
  return {
    valueBytes: neededPayloadBytes(state),
    checkpointBytes: databaseBytes,
    historyBytes: databaseHistoryBytes,
    stateBytes: state.bytes,
    archive: { ...extent, unretiredBytes: Math.max(extent.unretiredBytes, waiting) },
    newest: newest && {
      snapshotBytes: newest.snapshotBytes,
      archiveRatio: (newest.bytes - newest.snapshotBytes) / newest.archiveBytes,
    },
    hasBucket: objects.bucket !== undefined,
  };
}

/** The state without its finished jobs, which take far more memory than space in a snapshot. */
function backlogBytes({ bytes, finished }: State): number {
  return Math.max(0, bytes - finished.size * (bytesPerLeanJob + bytesPerRun));
}

/**
 * The values of a deleted job stay listed during their grace period. An unused bundle stays for weeks, so it counts as
 * needed.
 */
function neededPayloadBytes({ store, payloads }: State): number {
  let bytes = store.bytes.database;
  for (const [hash, { uses, bundle }] of payloads) {
    const unused = uses > 0 || bundle ? undefined : store.objects.get(hash);
    if (unused?.place === "database") bytes -= unused.size;
  }
  return bytes;
}
