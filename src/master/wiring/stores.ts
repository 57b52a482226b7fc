// Step 1 of master.ts: opens the data directory, the journal and this master's own files. Files that are ahead of
// the journal are set aside first, and those that lag behind it are copied from other masters.

import { join } from "node:path";
import { openJournal } from "../../journal/engines.ts";
import { selectDatabaseId } from "../../journal/postgres/database-id.ts";
import { databaseOf } from "../../journal/postgres/database.ts";
import { partsStore } from "../../journal/postgres/parts.ts";
import { openConservativeClock } from "../../lib/conservative-clock.ts";
import {
  readJoinedMaster,
  writeJoinedMaster,
  type JoinedMaster,
} from "../../locations/joined-master.ts";
import type { Log } from "../../lib/log.ts";
import { openPayloadStore } from "../../payloads/payload-store.ts";
import { limits } from "../../protocol/limits.ts";
import { OwnDatabase } from "../access/own-database.ts";
import { catchUp, copySnapshot } from "../deciding/recovery/catch-up.ts";
import { onceEngineAnswers } from "../deciding/recovery/engine-wait.ts";
import { checkJournal, copyFiles, copyPayloads } from "../deciding/recovery/first-copy.ts";
import { reconcileFolder } from "../deciding/recovery/reconcile-folder.ts";
import { openArchive } from "../storage/archive/sqlite/sqlite-archive.ts";
import { openDataDir, type DataDir } from "../storage/disk/data-dir.ts";
import { journalUrlOf } from "../storage/disk/journal-url.ts";
import { knownMasters } from "../storage/disk/known-masters.ts";
import { defaultOnDisk, diskBytesOf } from "../storage/disk-share.ts";
import { urlSourceOf } from "../storage/disk/url-file.ts";
import { retentionOf } from "../storage/history/history-size.ts";
import { openHistory } from "../storage/history/history.ts";
import { openLogStore } from "../storage/logs/log-store.ts";
import { rememberedSize } from "../storage/remembered-size.ts";
import { recentSnapshots, removeLeftovers } from "../storage/snapshots/snapshots.ts";
import { attachFolder, openKeepers } from "./checkpoint-wiring.ts";
import type { Master, Stores } from "./parts.ts";

export interface StoreOptions {
  readonly dataDir: string;
  readonly id?: string;
  /** Defaults to the data directory's token. Masters on several machines must share one. */
  readonly token?: string | undefined;
  readonly log: Log;
  /** A journal URL (see journal/engines.ts). Defaults to SQLite in the data directory. */
  readonly journalUrl?: string | undefined;
  /** The file that `journalUrl` was read from. It is read again for each login. */
  readonly journalUrlFile?: string | undefined;
  /** Set by --database. The directory gets no copy of the URL, which has the password, and checkpoints are more frequent. */
  readonly isCache?: boolean | undefined;
  /** Addresses of other masters to copy from, in addition to those in the data directory. */
  readonly join?: readonly string[] | undefined;
  /** The history's size limit. It replaces the age limit, and persists across restarts. */
  readonly historyBytes?: number | undefined;
  /** The archive's size limit. It persists across restarts. */
  readonly archiveBytes?: number | undefined;
  /** The quota for Skein's tables in PostgreSQL. It is stored in the database. */
  readonly databaseBytes?: number | undefined;
  /** How much the journal grows between snapshots. */
  readonly snapshotEvery?: { readonly bytes?: number; readonly batches?: number } | undefined;
  /** Object stores that the caller has already opened. They override those that the master would open. */
  readonly objects?: Stores["objects"] | undefined;
  /** How long a discarded object stays in the trash, for each object store. */
  readonly trashMs?: Stores["trashMs"];
  /** Aborts a start that is waiting for the journal's engine. */
  readonly signal?: AbortSignal | undefined;
}

export const defaultId = "m1";

/** Locks this master's folder in the data directory, and finds the cluster's token. */
export async function openFolder(
  options: StoreOptions,
  opening: AsyncDisposableStack,
): Promise<DataDir> {
  const { dataDir, id = defaultId, token } = options;
  const onWait = (by: string) =>
    options.log.warn("waiting for the previous master in this directory to exit", { by });
  const dir = await openDataDir({ root: dataDir, id, token, onWait });
  opening.defer(() => dir.release());
  if (dir.tokenRepaired) {
    const why = "a power failure can cause this; clients that use the old token need the new one";
    options.log.warn("token file was empty; generated a new token", {
      file: join(dataDir, "token"),
      why,
    });
  }
  if (dir.tokenDiffers) {
    const why =
      "the configured token takes precedence; clients that read the file will be rejected";
    options.log.warn("the data directory has a different token", {
      file: join(dataDir, "token"),
      why,
    });
  }
  return dir;
}

export async function openStores(
  options: StoreOptions,
  dir: DataDir,
  opening: AsyncDisposableStack,
): Promise<Stores> {
  const { log } = options;
  const journalUrl = journalUrlOf(dir, options.journalUrl);
  const open = () => openJournal(journalUrl, { urlSource: urlSourceOf(options) });
  const journal = opening.use(await onceEngineAnswers(open, options));
  for (const note of journal.notes ?? []) log.warn("journal engine warning", { note });
  const { journalId } = journal;
  const database = databaseOf(journal);
  const ownDatabase = database && new OwnDatabase(() => selectDatabaseId(database));
  if (ownDatabase) await onceEngineAnswers(() => ownDatabase.read(), options);
  dir.dialer.database = ownDatabase;
  const objects = { database: database && partsStore(database), ...options.objects };
  const joined = joinedAs(options);
  if (joined) checkJournal(joined, journalId, dir.root);
  const sizes = database
    ? await onceEngineAnswers(() => attachFolder(database, dir.own, options), options)
    : options;
  const diskBytes = await diskBytesOf(dir.own);
  const retain = retentionOf(dir.own, sizes.historyBytes, log, diskBytes);
  const archiveBytesMax =
    rememberedSize(dir.own, "archive", sizes.archiveBytes, log) ?? limits.archiveBytesMax;
  const remembered = [...knownMasters(dir.own), ...(joined?.masters ?? [])];
  // Repairing and copying must finish before the affected files are opened.
  const others = {
    dir: dir.own,
    journal,
    addresses: () => [...new Set([...othersNamed(options, dir), ...remembered])],
    token: dir.token,
    dialer: dir.dialer,
    log,
  };
  const known = await onceEngineAnswers(() => reconcileFolder(others), options);
  if (known) opening.use(known);
  const copyWhatLacks = joined && joined.payloadsLacking === undefined ? copyFiles : catchUp;
  if (!database) await onceEngineAnswers<unknown>(() => copyWhatLacks(others), options);
  const path = join(dir.own, "archive.db");
  const archive = known ?? opening.use(await openArchive({ path, journalId }));
  const payloads = await openPayloadStore({ dir: join(dir.own, "payloads"), log });
  const retentionClock = opening.use(await openConservativeClock(join(dir.own, "clock")));
  await removeLeftovers(join(dir.own, "snapshots"));
  const snapshots = () => recentSnapshots(join(dir.own, "snapshots"), journalId);
  const keep = { journalId, retain, snapshots, log, retentionClock };
  const history = opening.use(await openHistory({ ...keep, dir: join(dir.own, "history") }));
  const copy = (known: readonly string[]) =>
    copySnapshot({ ...others, addresses: () => [...known, ...others.addresses()] });
  const folder = { ...keep, dir: dir.own, journal, archive, history, objects, copy };
  const keepers = await openKeepers(folder, options, opening);
  const logsKept = { ms: limits.logsMs, bytes: defaultOnDisk(limits.logsBytesMax, diskBytes) };
  const logStore = opening.use(
    await openLogStore({ dir: join(dir.own, "logs"), log, retentionClock, retain: logsKept }),
  );
  return {
    journal,
    archive,
    archiveBytesMax,
    ownDatabase,
    databaseBytesMax: sizes.databaseBytes,
    history,
    payloads,
    objects,
    trashMs: options.trashMs,
    ...keepers,
    logStore,
    retentionClock,
  };
}

/** Copies the payloads that a newly joined master lacks. The state lists them, so it must be loaded first. */
export async function completeCopy(options: StoreOptions, { copies }: Master): Promise<void> {
  const joined = joinedAs(options);
  if (!joined || joined.payloadsLacking === 0) return;
  const payloadsLacking = await copyPayloads(copies, options.signal);
  writeJoinedMaster(options.dataDir, { ...joined, payloadsLacking });
}

/** Returns the record of the join, if this is the master that joined. */
function joinedAs({ dataDir, id = defaultId }: StoreOptions): JoinedMaster | undefined {
  const joined = readJoinedMaster(dataDir);
  return joined?.id === id ? joined : undefined;
}

/** The addresses from --join, and those that other masters published in the data directory. */
export function othersNamed({ join: named = [] }: StoreOptions, dir: DataDir): readonly string[] {
  return [...named, ...dir.others()];
}
