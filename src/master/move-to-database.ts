// `skein journal move --database`: moves a directory's journal to PostgreSQL, and then everything else (M3).
//
// - A master that serves nobody leads for a moment, and stores the values, the logs and a cluster checkpoint.
// - Until that is done, a memo makes all other masters wait. One that led earlier would run jobs without their inputs.
// - The directory never gets the URL, so nothing that is started there can lead the cluster by accident.
// - The directory is marked before the memo is deleted. So once others may have led, a repeat stores nothing.

import { rmSync } from "node:fs";
import { join } from "node:path";
import { present } from "../core/invariants.ts";
import type { PayloadUse, State } from "../core/state.ts";
import { withPostgres } from "../journal/postgres.ts";
import { checkpointRows } from "../journal/postgres/checkpoints.ts";
import { databaseOf } from "../journal/postgres/database.ts";
import { findOwner } from "../journal/postgres/layout.ts";
import { logTable } from "../journal/postgres/logs.ts";
import { isMoving, setMoving } from "../journal/postgres/memos.ts";
import { endOfSqliteJournal } from "../journal/sqlite/end.ts";
import { journalFile, readMovedTo, writeMovedTo } from "../locations/journal-file.ts";
import { mapLimited } from "../lib/map-limited.ts";
import { foldersIn, mastersDir } from "../locations/master-addresses.ts";
import { listBlobFiles } from "../payloads/blobs/blob-files.ts";
import { listPacked } from "../payloads/packs.ts";
import { SkeinError } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import { plural, sizeText } from "../text/format.ts";
import { leadUnserved, type MasterOptions } from "./master.ts";
import { checkName } from "./storage/disk/cluster-name.ts";
import { mastersWithData } from "./storage/disk/journal-url.ts";
import { writePieces } from "./storage/logs/database-logs.ts";
import { LogSegments } from "./storage/logs/log-segments.ts";
import { moveJournal, type MoveOptions } from "./storage/moving/move-journal.ts";
import type { Master } from "./wiring/parts.ts";

export interface CompleteMoveOptions
  extends MoveOptions, Pick<MasterOptions, "objects" | "databaseBytes" | "clusterName"> {
  /** Finishes even if some values cannot be stored. */
  readonly force?: boolean | undefined;
}

const uploadsAtOnce = 16;

/** Safe to repeat. */
export async function moveToDatabase(options: CompleteMoveOptions) {
  const { dataDir, url } = options;
  const movedTo = readMovedTo(dataDir);
  const valuesLeft = movedTo === undefined ? await moveEverything(options) : 0;
  const { journalId } = endOfSqliteJournal(join(dataDir, "journal.db")) ?? {};
  await withPostgres(url, async (database) => {
    if (journalId !== undefined && (await findOwner(database)) === journalId)
      return setMoving(database, false);
    const message = `The cluster of ${dataDir} has already moved to ${readMovedTo(dataDir)}, and schema ${database.schemaName} at ${database.address} does not contain it.`;
    const hint = "Check the URL. To change databases, use `skein backup` and `skein restore`.";
    throw new SkeinError("conflict", message, { hint });
  });
  return { journalId, wasDone: movedTo !== undefined, valuesLeft };
}

/** Returns the number of values that were left behind. */
async function moveEverything(options: CompleteMoveOptions): Promise<number> {
  const { dataDir, url, log, objects, databaseBytes, clusterName, onStep } = options;
  const [id] = mastersWithData(dataDir).toSorted();
  if (id === undefined) {
    const hint = "Check --data. A new cluster needs only `skein master --database`.";
    throw new SkeinError("usage", `${dataDir} contains no cluster to move.`, { hint });
  }
  const check = (state: State) => checkValues(state, id, options);
  await moveJournal({ ...options, check, isComplete: true });
  await holdMasters(options);
  const own = { dataDir, id, journalUrl: url, log, objects, databaseBytes, clusterName };
  const valuesLeft = await leadUnserved(own, async (master) => {
    // A resumed move has not loaded the state before.
    options.onLevel?.(master.loop.peek((state) => state.featureLevel));
    const left = await storeValues(master);
    if (left > 0 && !options.force) throw valuesMissing(left, "has not finished");
    await storeLogs(master, join(mastersDir(dataDir), id, "logs"));
    await storeCheckpoint(master);
    return left;
  });
  onStep?.("stored");
  writeMovedTo(dataDir, url);
  rmSync(journalFile(dataDir), { force: true });
  onStep?.("noted");
  return valuesLeft;
}

/** Refuses while the cluster can still run here, because the journal cannot move back. */
async function checkValues(state: State, id: string, options: CompleteMoveOptions): Promise<void> {
  const { dataDir, objects, force } = options;
  if (force) return;
  const workers = join(dataDir, "workers");
  const dirs = foldersIn(workers).map((worker) => join(workers, worker, "blobs"));
  const own = join(mastersDir(dataDir), id, "payloads");
  const files = (await Promise.all([...dirs, own].map(listBlobFiles))).flat();
  const sizes = await listPacked(own);
  for (const { hash, size } of files) sizes.set(hash, size);
  let left = 0;
  for (const [hash, use] of state.payloads) {
    if (use.uses === 0 || state.store.objects.has(hash)) continue;
    const size = sizes.get(hash);
    if (size === undefined || !locationFor(use, size, objects)) left++;
  }
  if (left > 0) throw valuesMissing(left, "cannot begin");
}

/** Returns undefined for a blob that needs a bucket, if there is none. */
function locationFor({ copies }: PayloadUse, size: number, objects: MasterOptions["objects"]) {
  if (copies === undefined) return "database";
  if (objects?.bucket) return "bucket";
  return size <= limits.databaseBlobBytesMax ? "database" : undefined;
}

/** A move that began without --database has no memo. It can be completed until a master has stored a checkpoint. */
function holdMasters(options: CompleteMoveOptions): Promise<void> {
  return withPostgres(options.url, async (database) => {
    await checkName(database, options);
    if (await isMoving(database)) return;
    if ((await checkpointRows(database)).length === 0) return setMoving(database, true);
    throw new SkeinError("conflict", `This cluster has already run on ${database.address}.`, {
      hint: "Run a master on this directory until `skein status` reports that all disks can be lost.",
    });
  });
}

/** Returns how many values in use could not be stored. */
async function storeValues(master: Master): Promise<number> {
  const all = master.loop.peek(({ payloads }) => [...payloads]);
  let left = 0;
  const upload = async ([hash, use]: (typeof all)[number]) => {
    const isStored = await storeValue(master, hash, use);
    if (!isStored && use.uses > 0) left++;
  };
  await mapLimited(all, upload, uploadsAtOnce);
  return left;
}

async function storeValue(master: Master, hash: string, use: PayloadUse): Promise<boolean> {
  const { finder } = master.relay;
  const size = await finder.size(hash, { silenceMsMax: 0 });
  if (size === undefined) return false;
  const place = locationFor(use, size, master.objects);
  if (place === undefined) return false;
  const open = (signal: AbortSignal) => finder.open({ hash, size }, signal);
  await present(master.store, "the store").secure({ hash, size, place }, open);
  return true;
}

function valuesMissing(count: number, outcome: string): SkeinError {
  const why = `missing from this directory or larger than ${sizeText(limits.databaseBlobBytesMax)}`;
  return new SkeinError(
    "conflict",
    `The move ${outcome}, because ${plural(count, "value")} ${count === 1 ? "is" : "are"} ${why}.`,
    {
      hint: "Run it again with a bucket for large values in SKEIN_STORE, or with --force to leave them behind.",
    },
  );
}

/** Any checkpoint will do, because the journal continues it. The leader begins one on its own, and may be faster. */
async function storeCheckpoint(master: Master): Promise<void> {
  const checkpoints = present(master.checkpoints, "the checkpoints");
  if (checkpoints.facts.count > 0) return;
  await checkpoints.make().catch((error: unknown) => {
    if (checkpoints.facts.count === 0) throw error;
  });
}

/** Stores the newest segments, as far as the database keeps logs. */
async function storeLogs({ journal, identity, clock }: Master, dir: string): Promise<void> {
  const table = logTable(present(databaseOf(journal), "the database"), identity.incarnation);
  const segments = new LogSegments(dir, limits.logSegmentBytes);
  try {
    let newerBytes = segments.bytes;
    for (const segment of segments.all) {
      newerBytes -= segment.bytes;
      if (newerBytes < limits.databaseLogsBytesMax)
        await writePieces(table, segment.lastWriteAt || clock.wall(), segment.everyPiece());
    }
  } finally {
    segments.close();
  }
}
