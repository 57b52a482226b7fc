// Reports which data is in the store, and which is only on local disks (O20). The status, its sentence about what
// survives, and the metrics all come from here.

import { databaseOf } from "../../../journal/postgres/database.ts";
import { listed, plural } from "../../../text/format.ts";
import type { StatusView } from "../../../protocol/views.ts";
import type { Metrics } from "../../health/metrics/metrics.ts";
import type { Master } from "../../wiring/parts.ts";

export type StoreSources = Pick<Master, "blobs" | "checkpoints" | "database" | "loop" | "store">;
type StoreView = NonNullable<StatusView["store"]>;

/** Only the leader knows what is needed and what is stored. */
export function storeStatus(master: Master): Pick<StatusView, "database" | "store"> {
  const [connection, room] = [databaseOf(master.journal), master.database?.room.facts];
  const store = storeView(master);
  if (!store) return {};
  if (!connection || !room) return { store };
  const { address, security } = connection;
  return { store, database: { address, ...room, security } };
}

export function storeView({
  store,
  checkpoints,
  blobs,
  loop,
}: StoreSources): StoreView | undefined {
  if (!store || !loop.leads) return undefined;
  const { locations, lacking: payloads } = store.facts();
  const bucket = locations.find(({ place }) => place === "bucket");
  const failure = bucket?.failure && { why: bucket.failure.message, todo: bucket.failure.todo };
  const { newest, isNeeded = true } = checkpoints?.facts ?? {};
  const at = new Date(newest?.wall ?? 0).toISOString();
  const hasBlobs = loop.peek(({ copiesWanted }) => copiesWanted > 0);
  const { unstored, isCurrent } = hasBlobs ? blobs.summary() : { unstored: 0, isCurrent: true };
  const isCounted = payloads !== undefined && isCurrent;
  return {
    bucket: bucket && {
      address: bucket.address,
      bytes: bucket.bytes,
      failure,
      graceMs: bucket.graceMs,
      versioning: bucket.versioning,
    },
    checkpoint: checkpoints && (newest ? { index: newest.index, at, bytes: newest.bytes } : null),
    onlyOnMachines: isCounted ? { state: isNeeded, payloads, blobs: unstored } : null,
  };
}

/** What a cluster on PostgreSQL survives, with `live` masters. */
export function databaseText({ bucket, onlyOnMachines }: StoreView, live: number): string {
  if (!onlyOnMachines)
    return "Do not discard any disks yet: the leader is still checking which data exists only on local disks.";
  const { state, payloads, blobs } = onlyOnMachines;
  if (state || payloads > 0) {
    const what = [
      ...(state ? ["the first checkpoint"] : []),
      ...(payloads > 0 ? [plural(payloads, "large value")] : []),
      ...(blobs > 0 ? [plural(blobs, "blob")] : []),
    ];
    return `Do not discard any disks yet: the store is still missing ${listed(what)}.`;
  }
  const holders = bucket ? "PostgreSQL and the bucket have" : "PostgreSQL has";
  const cure = bucket ? "" : " A bucket (--store) stores blobs of any size.";
  const data =
    blobs === 0
      ? `Can lose every machine and disk except the database's: ${holders} all jobs, results and blobs.`
      : `Losing all machines would lose ${plural(blobs, "blob")} stored only on them. ${holders} the rest.${cure}`;
  const work =
    live === 1
      ? "No tasks start while the only master is down."
      : `Work continues if ${live - 1} of ${live} masters fail.`;
  return `${data} ${work}`;
}

/** What a bucket adds on SQLite and etcd. */
export function bucketText({ onlyOnMachines }: StoreView): string {
  if (!onlyOnMachines) return "Still counting the blobs that are not in the bucket.";
  return onlyOnMachines.blobs === 0
    ? "Can lose every worker: all blobs are in the bucket."
    : `The bucket is still missing ${plural(onlyOnMachines.blobs, "blob")} stored only on local disks.`;
}

/** A value that this master does not know is 0. */
export function addStoreMetrics({ registry }: Metrics, master: StoreSources): void {
  const one = (name: string, help: string, read: () => number | undefined) =>
    registry.gauge({ name, help }, () => [[read() ?? 0]]);
  const room = () => master.database?.room.facts;
  one(
    "skein_database_bytes",
    "Bytes in PostgreSQL that count against the limit.",
    () => room()?.bytes,
  );
  one("skein_database_max_bytes", "The limit set by --database-max.", () => room()?.bytesMax);
  one(
    "skein_database_dropped_log_bytes",
    "Bytes of logs dropped since this master started, because PostgreSQL did not accept them in time.",
    () => master.database?.logs.droppedBytes,
  );
  one(
    "skein_checkpoint_time_seconds",
    "When the newest cluster checkpoint was created; 0 on a standby.",
    () => {
      const at = storeView(master)?.checkpoint?.at;
      return at === undefined ? undefined : Date.parse(at) / 1_000;
    },
  );
  const help =
    "Data missing from the store: the number of blobs and payloads, and 1 for the state.";
  registry.gauge({ name: "skein_only_on_machines", help, labels: ["kind"] }, () =>
    Object.entries(storeView(master)?.onlyOnMachines ?? {}).map(([kind, n]) => [Number(n), kind]),
  );
}
