// Moves a journal from etcd back to SQLite in one data directory, whose masters are then the only ones (M3).
// The journal keeps its id, and the directory its token and key. So all tokens, secrets and workers remain valid.
//
// - The move holds the lock of every master's folder here, and refuses while a master elsewhere answers.
// - The new file is complete before etcd is closed, and takes its place only afterward. So the two never both
//   take batches, and an interrupted move can always be finished.
// - etcd names the hash of the new file's first batch, so only one directory can finish the move.
// - An etcd of one member may have been forced to continue alone, and its close then does not reach the others.
//   Their masters' addresses are kept, and duplicate-check.ts watches them.

import { copyFileSync, existsSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { readSavedText } from "../../../lib/files/saved-text.ts";
import type { State } from "../../../core/state.ts";
import { openJournal } from "../../../journal/engines.ts";
import { withEtcd } from "../../../journal/etcd.ts";
import type { EtcdClient } from "../../../journal/etcd/client.ts";
import { endEtcdJournal, endOfEtcdJournal, movedToSqlite } from "../../../journal/etcd/end.ts";
import type { EtcdEnd } from "../../../journal/etcd/end.ts";
import { beginSqliteJournal } from "../../../journal/sqlite/begin.ts";
import { endOfSqliteJournal } from "../../../journal/sqlite/end.ts";
import { renameDurably, syncFileSync, syncFolderSync } from "../../../lib/files/whole-file.ts";
import { isPostgresUrl, shownUrl } from "../../../locations/journal-url.ts";
import { journalFile, readJournalUrl } from "../../../locations/journal-file.ts";
import type { Log } from "../../../lib/log.ts";
import { mastersDir } from "../../../locations/master-addresses.ts";
import { Dialer } from "../../../lib/tls/dialer.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { certificateFile } from "../disk/key-files.ts";
import { knownMasters, writeKnownMasters } from "../disk/known-masters.ts";
import { whoAnswers } from "../../masters/peers/who-answers.ts";
import { checkAppended, prepareLastBatch, type LastBatchOptions } from "./last-batch.ts";
import { lockMasters, movedAlready } from "./move-journal.ts";
import { checkStored } from "./stored-elsewhere.ts";

export type MoveBackStep = "prepared" | "closed" | "begun" | "noted";

export interface MoveBackOptions extends Pick<LastBatchOptions, "onLevel"> {
  readonly dataDir: string;
  /** Moves although this machine lacks stored values. */
  readonly force?: boolean | undefined;
  readonly log: Log;
  /** Called after each step, once the step is durable. */
  readonly onStep?: (step: MoveBackStep) => void;
}

export interface MovedBack {
  /** The master that has the journal. It is null if the journal was in SQLite already. */
  readonly master: string | null;
  /** The addresses of former masters that closing etcd may not have fenced. */
  readonly watched: readonly string[];
  /** The needed blobs that are not on this machine. Only the run that closes etcd counts them. */
  readonly blobsElsewhere?: number;
}

export async function moveBack(options: MoveBackOptions): Promise<MovedBack> {
  const { dataDir, onStep } = options;
  const [path, temp] = [join(dataDir, "journal.db"), join(dataDir, "journal.next.db")];
  await using locks = new AsyncDisposableStack();
  const ids = existsSync(journalFile(dataDir)) ? await lockMasters(dataDir, locks) : [];
  const url = readJournalUrl(dataDir);
  if (url === undefined) return inSqliteAlready(dataDir, path);
  if (isPostgresUrl(url)) throw movedAlready(dataDir, url);
  const end = await withEtcd(url, async (etcd, { members }): Promise<Closed> => {
    const found = await endOfEtcdJournal(etcd);
    if (found === undefined) throw noJournal(dataDir, url);
    if (found !== "open") return found;
    return closeEtcd(etcd, { ...options, url, ids, temp, isFenced: members > 1 });
  });
  if (!(await begins(temp, end))) throw movedToSqlite(end);
  // The journal gets a copy, because a rerun after a crash needs the temporary file.
  copyFileSync(temp, `${path}.new`);
  syncFileSync(`${path}.new`);
  removeDatabase(path);
  await renameDurably(`${path}.new`, path);
  onStep?.("begun");
  rmSync(journalFile(dataDir));
  syncFolderSync(dataDir);
  removeDatabase(temp);
  onStep?.("noted");
  const { master, blobsElsewhere = 0 } = end;
  const watched = knownMasters(join(mastersDir(dataDir), master));
  return { master, watched, ...(blobsElsewhere > 0 && { blobsElsewhere }) };
}

type Closed = EtcdEnd & Pick<MovedBack, "blobsElsewhere">;

interface Closing extends MoveBackOptions {
  readonly url: string;
  readonly ids: readonly string[];
  readonly temp: string;
  /** A majority of several members stores the close, so no other group of them can continue without it. */
  readonly isFenced: boolean;
}

async function closeEtcd(etcd: EtcdClient, closing: Closing): Promise<Closed> {
  const { dataDir, url, ids, temp, log, onStep } = closing;
  const dirs = ids.map((id) => join(mastersDir(dataDir), id));
  let master = "";
  let others: string[] = [];
  let blobsElsewhere = 0;
  const check = async (state: State, id: string) => {
    const elsewhere = [...state.masters.values()].filter((one) => !ids.includes(one.id));
    const addresses = [...elsewhere.flatMap((one) => one.addresses), ...dirs.flatMap(knownMasters)];
    [master, others] = [id, [...new Set(addresses)]];
    await checkOthersStopped(dataDir, state.journalId, others);
    blobsElsewhere = await checkStored(state, { ...closing, master });
  };
  const first = await prepareLastBatch({ dataDir, url, ids, log, check, onLevel: closing.onLevel });
  // The election has fenced an earlier attempt to close etcd, so that attempt's file is no longer needed.
  removeDatabase(temp);
  await beginSqliteJournal(temp, first);
  syncFolderSync(dataDir);
  for (const dir of dirs) writeKnownMasters(dir, closing.isFenced ? [] : others);
  onStep?.("prepared");
  if (!(await endEtcdJournal(etcd, first, master))) checkAppended({ kind: "conflict" }, "etcd");
  onStep?.("closed");
  return { master, index: first.index, hash: first.hash, blobsElsewhere };
}

async function checkOthersStopped(dataDir: string, journalId: string, addresses: string[]) {
  const token = readSavedText(join(dataDir, "token")).trim();
  const dialer = new Dialer({ certificateFile: certificateFile(dataDir) });
  const identity = { id: "", incarnation: "" };
  const running = await whoAnswers(addresses, { token, dialer, journalId, identity });
  if (running.length === 0) return;
  const names = running.map(({ master, address }) => `${master.id} at ${address}`).join(", ");
  throw new SkeinError("conflict", `Other masters are still running: ${names}.`, {
    hint: "Stop them, and leave etcd running. Then rerun this command.",
  });
}

/** Whether the file is a journal that has the batch that etcd names. */
async function begins(path: string, { index, hash }: EtcdEnd): Promise<boolean> {
  if (!existsSync(path)) return false;
  await using journal = await openJournal(`sqlite:${path}`);
  return (await journal.read(index))?.hash === hash;
}

function removeDatabase(path: string): void {
  for (const suffix of ["-wal", "-shm", ""]) rmSync(path + suffix, { force: true });
}

function inSqliteAlready(dataDir: string, path: string): MovedBack {
  // A master with --journal leaves an empty file here.
  const isThere = (statSync(path, { throwIfNoEntry: false })?.size ?? 0) > 0;
  if (isThere && !endOfSqliteJournal(path)) return { master: null, watched: [] };
  throw new SkeinError(
    "not_found",
    `${dataDir} has no journal, and does not refer to one in etcd.`,
    {
      hint: `Run this on a master's machine. If that master runs with --journal, first write the URL to ${journalFile(dataDir)}.`,
    },
  );
}

function noJournal(dataDir: string, url: string): SkeinError {
  return new SkeinError("data_unusable", `etcd has no journal at ${shownUrl(url)}.`, {
    hint: `Check the URL in ${journalFile(dataDir)}. If etcd has lost its data, restore a backup.`,
  });
}
