// On PostgreSQL a master's folder is only a cache. This file connects it to what the database keeps.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { olderCheckpoint } from "../../journal/postgres/checkpoints.ts";
import { databaseOf, type Database } from "../../journal/postgres/database.ts";
import { readMemos, writeMemo } from "../../journal/postgres/memos.ts";
import { writeWhole } from "../../lib/files/whole-file.ts";
import type { Log } from "../../lib/log.ts";
import { onceEngineAnswers, type EngineWait } from "../deciding/recovery/engine-wait.ts";
import { Checkpoints, type CheckpointsOptions } from "../storage/checkpoints/checkpoints.ts";
import { Downloads } from "../storage/checkpoints/downloads.ts";
import { archiveLimit, pruneQuery } from "../storage/disk/archive-limit.ts";
import { rememberedSize } from "../storage/remembered-size.ts";
import {
  SnapshotKeeper,
  type SnapshotKeeperOptions,
} from "../storage/snapshots/snapshot-keeper.ts";
import type { Master, Stores } from "./parts.ts";

export interface Sizes {
  readonly historyBytes?: number | undefined;
  readonly archiveBytes?: number | undefined;
  readonly databaseBytes?: number | undefined;
}

type GivenSizes = Sizes & { readonly log: Log };

/**
 * Gives an empty folder the leader's retention clock, and returns the sizes that any master was given last.
 * Otherwise a new master would delete what the cluster was told to keep (O13).
 */
export async function attachFolder(
  database: Database,
  dir: string,
  given: GivenSizes,
): Promise<Sizes> {
  database.trimBound = olderCheckpoint(database.schema);
  const memos = await readMemos(database);
  const [clock, clockFile] = [memos.get("clock"), join(dir, "clock")];
  if (clock && !existsSync(clockFile)) await writeWhole(clockFile, clock);
  return sizesFor(dir, memos, given);
}

/** All masters prune by these sizes, so a master calls this only when its start has passed its checks. */
export async function shareSizes(
  { journal, objects: { bucket } }: Master,
  dir: string,
  given: GivenSizes,
): Promise<void> {
  const database = databaseOf(journal);
  if (!database) return;
  const memos = await readMemos(database);
  const sizes = sizesFor(dir, memos, given);
  for (const store of ["history", "archive", "database"] as const) {
    const size = sizes[`${store}Bytes`]?.toString();
    if (size && size !== memos.get(`${store}-size`))
      await writeMemo(database, `${store}-size`, size);
  }
  // `skein cluster take-over` loads no state, and a cluster may have no checkpoint during its first day.
  if (bucket && bucket.address !== memos.get("bucket"))
    await writeMemo(database, "bucket", bucket.address);
}

function sizesFor(dir: string, memos: ReadonlyMap<string, string>, given: GivenSizes): Sizes {
  const sizeOf = (store: "history" | "archive" | "database") => {
    const known = Number(memos.get(`${store}-size`)) || undefined;
    return rememberedSize(dir, store, given[`${store}Bytes`] ?? known, given.log);
  };
  return {
    historyBytes: sizeOf("history"),
    archiveBytes: sizeOf("archive"),
    databaseBytes: sizeOf("database"),
  };
}

interface OpenFolder extends Omit<
  CheckpointsOptions,
  "database" | "bucket" | "snapshots" | "isEager" | "isCache"
> {
  readonly objects: Stores["objects"];
  /** Copies another master's snapshot. */
  readonly copy: SnapshotKeeperOptions["copy"];
}

/** Opens the parts that make snapshots and, on PostgreSQL, cluster checkpoints. */
export async function openKeepers(
  folder: OpenFolder,
  options: EngineWait & {
    readonly isCache?: boolean | undefined;
    readonly snapshotEvery?: { bytes?: number; batches?: number } | undefined;
  },
  opening: AsyncDisposableStack,
): Promise<Pick<Stores, "snapshots" | "checkpoints" | "downloads">> {
  const { snapshotEvery, signal, isCache = false } = options;
  const database = databaseOf(folder.journal);
  const downloads = database && new Downloads({ ...folder, database, signal });
  const copy = downloads ? () => downloads.snapshot() : folder.copy;
  const every = { everyBytes: snapshotEvery?.bytes, everyBatches: snapshotEvery?.batches };
  const snapshots = opening.use(new SnapshotKeeper({ ...folder, ...every, copy }));
  if (!downloads) return { snapshots, downloads, checkpoints: undefined };
  opening.use(downloads);
  const bucket = folder.objects.bucket?.address;
  const isEager = snapshotEvery !== undefined;
  const checkpoints = new Checkpoints({ ...folder, database, bucket, snapshots, isEager, isCache });
  await onceEngineAnswers(() => checkpoints.read(), options);
  return { snapshots, downloads, checkpoints };
}

export function startCheckpoints(master: Master): void {
  const { loop, store, checkpoints, archive, retentionClock } = master;
  const resizeArchive = (bytes: number) => void (master.archiveBytesMax = bytes);
  const pruneArchive = () => archive.prune(pruneQuery(archiveLimit(master), retentionClock.wall()));
  const onMemos = (memos: ReadonlyMap<string, string>) => master.lostCommits.readMemos(memos);
  if (store) checkpoints?.serve({ loop, store, resizeArchive, pruneArchive, onMemos });
}
