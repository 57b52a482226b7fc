// Connects the parts that keep logs in PostgreSQL and watch its room.

import { join } from "node:path";
import type { State } from "../../core/state.ts";
import { databaseOf } from "../../journal/postgres/database.ts";
import { logTable } from "../../journal/postgres/logs.ts";
import { measureTables } from "../../journal/postgres/usage.ts";
import { systemClock as clock } from "../../lib/clock.ts";
import { limits } from "../../protocol/limits.ts";
import { freshLeader } from "../masters/leading/known-leader.ts";
import { DatabaseQuota } from "../storage/disk/database-quota.ts";
import { DatabaseLogs } from "../storage/logs/database-logs.ts";
import type { Master, Stores } from "./parts.ts";

interface DatabaseWiring extends Pick<Master, "loop" | "log" | "identity"> {
  readonly dir: string;
  readonly stores: Stores;
  readonly parts: () => Master;
}

export function wireDatabase(wiring: DatabaseWiring): Master["database"] {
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
    measure: () => measureTables(database),
    neededBytes: () =>
      loop.peek(neededPayloadBytes) + (parts().checkpoints?.facts.databaseBytes ?? 0),
    historyBytes: () => parts().checkpoints?.facts.databaseHistoryBytes ?? 0,
    boundHistory(bytes) {
      const { checkpoints } = parts();
      if (checkpoints && !stores.objects.bucket) checkpoints.historyBytesMax = bytes;
    },
    contentBytes: () => stores.archive.extent.bytes + loop.peek(({ bytes }) => bytes),
    checkpoint: async () => parts().checkpoints?.make(),
  });
  const logs = new DatabaseLogs({
    ...shared,
    table: logTable(database, identity.incarnation),
    store: stores.logStore,
    cursorFile: join(dir, "logs", "replayed"),
    retentionClock: stores.retentionClock,
    isCovered: () => freshLeader(parts()) !== undefined,
    bytesMax: () => room.facts?.logBytesMax ?? limits.databaseLogsBytesMax,
  });
  return { room, logs };
}

/** The values of a deleted job stay in the list during their grace. An unused bundle stays for weeks, so it counts. */
function neededPayloadBytes({ store, payloads }: State): number {
  let bytes = store.bytes.database;
  for (const [hash, { uses, bundle }] of payloads) {
    const unused = uses > 0 || bundle ? undefined : store.objects.get(hash);
    if (unused?.place === "database") bytes -= unused.size;
  }
  return bytes;
}
