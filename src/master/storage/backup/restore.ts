// Restores a backup into the data directory of a new cluster, which continues under a new journal id. The old
// cluster's workers may still be running its tasks, and are refused because their hello names the old
// journal. If the old cluster comes back, the two can never mix.
//
// - The directory must be empty or missing, and a failed restore leaves it empty.
// - Its work folder is removed last. While that exists, no master starts here, and another restore starts over.
// - The result is verified by loading it the way a master does.

import { createReadStream, existsSync, readdirSync } from "node:fs";
import { mkdir, readdir, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { tokenStatus } from "../../../core/tokens/token-table.ts";
import { createDigestMemory, digest } from "../../../core/digest.ts";
import { decodeState, encodeJobs, encodeWithoutJobs } from "../../../core/snapshot.ts";
import type { State } from "../../../core/state.ts";
import { encodeBatch, newBatchId, newJournalId } from "../../../journal/batch.ts";
import { JournalHalt } from "../../../journal/halt.ts";
import type { StoredBatch } from "../../../journal/journal.ts";
import { openJournal } from "../../../journal/engines.ts";
import { beginSqliteJournal } from "../../../journal/sqlite/begin.ts";
import { silentLog } from "../../../lib/log.ts";
import { allowRemoval, takeFileLock } from "../../../lib/files/file-lock.ts";
import { syncFolder } from "../../../lib/files/whole-file.ts";
import { makeDir } from "../../../lib/files/make-dir.ts";
import { mastersDir } from "../../../locations/master-addresses.ts";
import { openPayloadStore, type PayloadStore } from "../../../payloads/payload-store.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { outboxName, ownTokenName } from "../../../protocol/model/cluster.ts";
import { reassignArchive } from "../archive/sqlite/connection.ts";
import { openArchive } from "../archive/sqlite/sqlite-archive.ts";
import { restoreFolder } from "../disk/data-dir.ts";
import { install } from "../install.ts";
import { loadState } from "../../deciding/recovery/load-state.ts";
import { loadLatest, snapshotChunks } from "../snapshots/snapshot-state.ts";
import { writeSnapshot } from "../snapshots/snapshots.ts";
import { closeState, withDiskSpill } from "../spill/disk-spill.ts";
import type { BackupEnd } from "./backup.ts";
import { archiveGapOf, freeLeftOut, gapsOf, type Gap } from "./blobs.ts";
import { foldAll } from "./fold.ts";
import { unpack } from "./pack.ts";
import { forgetStore } from "../../../core/store/change.ts";
import { addLoss } from "../../../core/lost-commits/apply.ts";
import { lostCommitsAlert, type RecordedAlert } from "../../../core/alerts/alert.ts";
import { systemClock } from "../../../lib/clock.ts";
import { lostCommitsHint } from "../../../display/lost-commits-text.ts";
import { sentenceTime } from "../../../text/local-times.ts";

export interface RestoreOptions {
  readonly file: string;
  readonly dataDir: string;
  /** The id of the first master that will start in the directory. */
  readonly id: string;
  readonly onStep?: (what: string) => void;
}

export interface Restored {
  readonly from: BackupEnd;
  readonly journalId: string;
  readonly jobs: number;
  /** The number of valid tokens and invitations that the restore has dropped. Absent if there were none. */
  readonly droppedTokens?: number;
  /** What the cluster needs and the backup lacks. Absent if the backup is complete. */
  readonly gaps?: readonly Gap[];
  /** The owners of unfinished jobs, schedules or services who have no token. Absent if there are none. */
  readonly owners?: readonly string[];
  /** The batch index of the lost commits that must be acknowledged. */
  readonly loss: number;
}

export async function restore(options: RestoreOptions): Promise<Restored> {
  const { dataDir, id } = options;
  const work = restoreFolder(dataDir);
  makeDir(dataDir, 0o700);
  const isLeftOver = (name: string) => existsSync(work) && /^(masters$|journal\.db)/.test(name);
  const contents = () => readdirSync(dataDir).filter((name) => name !== basename(work));
  const clear = async () => {
    for (const name of contents()) await rm(join(dataDir, name), { recursive: true, force: true });
  };
  if (!contents().every(isLeftOver)) throw notEmpty(`${dataDir} is not empty.`);
  makeDir(work, 0o700);
  const lock = takeFileLock(join(work, "lock"));
  if (!lock.taken) throw notEmpty(`Another restore is writing to ${dataDir}: ${lock.by}.`);
  try {
    await clear();
    return await restoreTo(options, join(mastersDir(dataDir), id));
  } catch (error) {
    await clear();
    throw error;
  } finally {
    allowRemoval(lock);
    await rm(work, { recursive: true }).finally(() => lock.release());
    await syncFolder(dataDir);
  }
}

function notEmpty(message: string): SkeinError {
  const hint = "Specify a new or empty directory. A restore never overwrites existing data.";
  return new SkeinError("conflict", message, { hint });
}

async function restoreTo(options: RestoreOptions, own: string): Promise<Restored> {
  const { file, dataDir, onStep = () => {} } = options;
  const parts = join(restoreFolder(dataDir), "parts");
  await rm(parts, { recursive: true, force: true });
  onStep("files");
  const from = checkEnd(await unpack(file, parts), file);
  onStep("state");
  const journalId = newJournalId();
  await mkdir(own, { recursive: true, mode: 0o700 });
  const path = join(own, "archive.db");
  await install(own, { "archive.db": join(parts, "archive.db") });
  reassignArchive(path, { from: from.journalId, to: journalId });
  const snapshot = join(parts, "snapshot.skein");
  const archive = await openArchive({ path, journalId });
  let droppedTokens: number;
  let gaps: Gap[];
  let owners: string[];
  try {
    using folded = await foldAll({
      dir: own,
      snapshot: existsSync(snapshot) ? snapshot : undefined,
      history: join(parts, "history"),
      journalId: from.journalId,
      archive,
    });
    const { state, last } = folded;
    await archive.flush();
    if (last.index !== from.index || archive.added !== from.index) throw incomplete(from, last);
    onStep("payloads");
    const store = await putPayloads(join(parts, "payloads"), join(own, "payloads"));
    gaps = [...archiveGapOf(from), ...gapsOf(state, (hash) => store.has(hash))];
    owners = ownersOf(state);
    freeLeftOut(state, (hash) => store.has(hash));
    await rm(parts, { recursive: true });
    onStep("journal");
    droppedTokens = [...state.tokens.values()].filter(
      (token) => tokenStatus(token, state.wall) === "valid",
    ).length;
    const unreported = alertOfRestore(state, Math.floor(systemClock.wall()));
    addLoss(state, unreported, { unreported });
    await keepSnapshot(renamed(state, journalId, own), join(own, "snapshots"));
    await beginSqliteJournal(join(dataDir, "journal.db"), firstBatch(last, journalId));
  } finally {
    await archive[Symbol.asyncDispose]();
  }
  onStep("check");
  return {
    from,
    journalId,
    jobs: await verified(dataDir, own),
    ...(droppedTokens > 0 && { droppedTokens }),
    ...(gaps.length > 0 && { gaps }),
    ...(owners.length > 0 && { owners }),
    loss: from.index + 1,
  };
}

/** `state` is that of the backup. The next batch will be the new cluster's first. */
function alertOfRestore({ index, wall: fromWall }: State, untilWall: number): RecordedAlert {
  const about = String(index + 1);
  const text = `Changes made after ${sentenceTime(fromWall)} were lost: the cluster was restored from a backup.`;
  const facts = { witness: "skein restore", leader: "", fromWall, untilWall };
  return {
    name: lostCommitsAlert,
    about,
    level: "bad",
    text,
    hint: lostCommitsHint,
    facts,
    since: untilWall,
  };
}

function ownersOf({ jobs, schedules, hooks }: State): string[] {
  const owners = new Set([...schedules.values()].map(({ settings }) => settings.spec.by));
  for (const { ended, kind } of jobs.scan()) if (ended === "") owners.add(kind.spec.by);
  for (const { settings } of hooks.values()) owners.add(settings.by);
  owners.delete(ownTokenName);
  owners.delete(outboxName);
  return [...owners].toSorted();
}

function checkEnd(end: unknown, file: string): BackupEnd {
  const { format } = (end ?? {}) as Partial<BackupEnd>;
  if (format === 1) return end as BackupEnd; // The hash matched, so backup.ts wrote this.
  throw new SkeinError(
    "data_unusable",
    `The backup ${file} has unknown format ${String(format)}.`,
    {
      hint: "Use the version of Skein that created it, or a newer one.",
    },
  );
}

function incomplete({ index }: BackupEnd, last: StoredBatch): SkeinError {
  const message = `The backup should end at batch ${index}, but its data ends at ${last.index}.`;
  return new SkeinError("data_unusable", message, { hint: "Use another backup." });
}

/**
 * Copies the state under a new journal id, with no leader and no masters. It drops all tokens, because tokens that were
 * revoked after the backup would otherwise work again. The key is not in a backup, and the new journal is in SQLite.
 */
function renamed(state: State, journalId: string, dir: string): State {
  forgetStore(state);
  const encoded = encodeWithoutJobs(state);
  const { index } = state;
  const begun = { snapshotIndex: index, trimIndex: index };
  const dropped = { leader: null, masters: [], tokens: [], pin: null, moved: null, storage: null };
  const elections = state.elections.map((election) => ({ ...election, isInherited: true }));
  const fields = { ...encoded, journalId, elections, ...dropped, ...begun };
  const jobs = encodeJobs(state).items;
  return withDiskSpill({ dir }, (spill) => decodeState(fields, { jobs, spill }));
}

/** Closes the state. */
async function keepSnapshot(state: State, dir: string): Promise<void> {
  using _state = { [Symbol.dispose]: () => closeState(state) };
  const { journalId, index, term, time, wall } = state;
  const header = { journalId, index, term, time, wall };
  const sum = digest(state, createDigestMemory());
  await writeSnapshot(dir, { ...header, digest: sum, bytes: snapshotChunks(state) });
}

function firstBatch(last: StoredBatch, journalId: string) {
  const { hash: _, ...batch } = last;
  return encodeBatch({ ...batch, journalId, batchId: newBatchId() });
}

/** The master keeps the blobs too, and workers get their copies from it. */
async function putPayloads(from: string, to: string): Promise<PayloadStore> {
  const store = await openPayloadStore({ dir: to });
  const hashes = existsSync(from) ? await readdir(from) : [];
  for (const hash of hashes) {
    await store.put(hash, createReadStream(join(from, hash)), { maxBytes: Infinity });
    await rm(join(from, hash));
  }
  return store;
}

/** Loads the restored directory as a master would, and returns the number of jobs in its state. */
async function verified(dataDir: string, own: string): Promise<number> {
  await using journal = await openJournal(`sqlite:${join(dataDir, "journal.db")}`);
  const { journalId } = journal;
  await journal.verify();
  await using archive = await openArchive({ path: join(own, "archive.db"), journalId });
  const { state, disputedIndex } = await loadState({
    journal,
    archive,
    history: { added: Infinity } as never, // The first master starts a new history.
    log: silentLog,
    incarnation: "",
    snapshot: (indexMax) =>
      loadLatest(join(own, "snapshots"), { journalId, indexMax }, { dir: own }),
  });
  closeState(state);
  if (disputedIndex > 0) {
    throw new JournalHalt("corrupt", {
      what: `the digest in batch ${disputedIndex} of the backup does not match the state`,
      why: "the master that wrote it had corrupt memory, or the backup is corrupt",
      todo: "restore an older backup, and keep this one for a bug report",
    });
  }
  return state.jobs.size;
}
