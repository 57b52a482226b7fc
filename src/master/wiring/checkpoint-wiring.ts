// On PostgreSQL a master's folder is only a cache. This file connects it to what the database keeps.

import { existsSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { olderCheckpoint } from "../../journal/postgres/checkpoints.ts";
import { databaseOf, type Database } from "../../journal/postgres/database.ts";
import { readMemos, writeMemo } from "../../journal/postgres/memos.ts";
import type { Closer } from "../../lib/closer.ts";
import type { Log } from "../../lib/log.ts";
import { onceEngineAnswers, type EngineWait } from "../deciding/recovery/engine-wait.ts";
import { Checkpoints, type CheckpointsOptions } from "../storage/checkpoints/checkpoints.ts";
import { Downloads } from "../storage/checkpoints/downloads.ts";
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

/**
 * Gives an empty folder the leader's retention clock, and returns the sizes that any master was given last.
 * Otherwise a new master would delete what the cluster was told to keep (O13).
 */
export async function attachFolder(
  database: Database,
  dir: string,
  { log, ...given }: Sizes & { readonly log: Log },
): Promise<Sizes> {
  database.trimBound = olderCheckpoint(database.schema);
  for (const name of ["incoming", "outgoing"]) {
    await rm(join(dir, name), { recursive: true, force: true });
  }
  const memos = await readMemos(database);
  const [clock, clockFile] = [memos.get("clock"), join(dir, "clock")];
  if (clock && !existsSync(clockFile)) await writeFile(clockFile, clock, { mode: 0o600 });
  const sizeOf = async (store: "history" | "archive" | "database") => {
    const known = Number(memos.get(`${store}-size`)) || undefined;
    const size = rememberedSize(dir, store, given[`${store}Bytes`] ?? known, log);
    if (size !== known) await writeMemo(database, `${store}-size`, String(size));
    return size;
  };
  return {
    historyBytes: await sizeOf("history"),
    archiveBytes: await sizeOf("archive"),
    databaseBytes: await sizeOf("database"),
  };
}

interface OpenFolder extends Omit<
  CheckpointsOptions,
  "database" | "bucket" | "snapshots" | "isEager"
> {
  readonly objects: Stores["objects"];
  /** Copies another master's snapshot. */
  readonly copy: SnapshotKeeperOptions["copy"];
}

/** Opens the parts that make snapshots and, on PostgreSQL, cluster checkpoints. */
export async function openKeepers(
  folder: OpenFolder,
  options: EngineWait & {
    readonly snapshotEvery?: { bytes?: number; batches?: number } | undefined;
  },
  opening: Closer,
): Promise<Pick<Stores, "snapshots" | "checkpoints" | "downloads">> {
  const { snapshotEvery, signal } = options;
  const database = databaseOf(folder.journal);
  const downloads = database && new Downloads({ ...folder, database, signal });
  const copy = downloads ? () => downloads.snapshot() : folder.copy;
  const every = { everyBytes: snapshotEvery?.bytes, everyBatches: snapshotEvery?.batches };
  const snapshots = opening.use(new SnapshotKeeper({ ...folder, ...every, copy }));
  if (!downloads) return { snapshots, downloads, checkpoints: undefined };
  opening.use(downloads);
  const bucket = folder.objects.bucket?.address;
  const isEager = snapshotEvery !== undefined;
  const checkpoints = new Checkpoints({ ...folder, database, bucket, snapshots, isEager });
  await onceEngineAnswers(() => checkpoints.read(), options);
  return { snapshots, downloads, checkpoints };
}

export function startCheckpoints(master: Master): void {
  const { loop, store, checkpoints } = master;
  const resizeArchive = (bytes: number) => void (master.archiveBytesMax = bytes);
  if (store) checkpoints?.serve({ loop, store, resizeArchive });
}
