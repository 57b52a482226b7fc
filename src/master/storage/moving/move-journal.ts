// Moves a data directory's journal from SQLite to etcd (M3).
//
// - The move holds the lock of every master's folder, so none of them runs.
// - SQLite is closed before etcd begins, so the two never both take batches.
// - SQLite's last batch names the etcd cluster and the prefix. A move that was interrupted continues only
//   there, because the journal may already have begun there.
// - A finished move is never repeated. If etcd has lost the journal since, beginning again would hide that.

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { withEtcd } from "../../../journal/etcd.ts";
import { beginEtcdJournal, isPrefixEmpty } from "../../../journal/etcd/begin.ts";
import type { EtcdClient } from "../../../journal/etcd/client.ts";
import { decodeBatch } from "../../../journal/batch.ts";
import type { StoredBatch } from "../../../journal/journal.ts";
import { endOfSqliteJournal, endSqliteJournal } from "../../../journal/sqlite/end.ts";
import { Closer } from "../../../lib/closer.ts";
import { waitForFileLock } from "../../../lib/files/file-lock.ts";
import { makePrivateDir } from "../../../lib/files/private-files.ts";
import { journalFile, readJournalUrl, shownUrl } from "../../../lib/journal-file.ts";
import { withAbsolutePaths, writeJournalUrl } from "../../../lib/journal-file.ts";
import type { Log } from "../../../lib/log.ts";
import { mastersDir } from "../../../lib/master-addresses.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { decodeEntries } from "../../deciding/state-machine/codec.ts";
import { checkAppended, prepareLastBatch } from "./last-batch.ts";

export type MoveStep = "checked" | "prepared" | "closed" | "begun" | "noted";

export interface MoveOptions {
  readonly dataDir: string;
  readonly url: string;
  readonly log: Log;
  /** Called after each step, once the step is durable. */
  readonly onStep?: (step: MoveStep) => void;
}

export interface MovedJournal {
  readonly journalId: string;
  /** The first batch in etcd. */
  readonly index: number;
  /** The directory had no cluster before. */
  readonly isNew: boolean;
  /** An earlier run had finished the move. */
  readonly wasDone: boolean;
}

export async function moveJournal(options: MoveOptions): Promise<MovedJournal> {
  const { dataDir, url, log, onStep } = options;
  await using locks = new Closer();
  const path = join(dataDir, "journal.db");
  const ids = readJournalUrl(dataDir) === undefined ? await lockMasters(dataDir, locks) : [];
  const ended = endOfSqliteJournal(path);
  // The file is read again, because another move may have held the locks.
  const noted = readJournalUrl(dataDir);
  if (ended && noted === withAbsolutePaths(url)) return { ...summaryOf(ended), wasDone: true };
  if (noted !== undefined) throw movedAlready(dataDir, noted);
  return await withEtcd(url, async (etcd, { notes }) => {
    for (const note of notes) log.warn("about etcd", { note });
    const last = ended ?? (await closeSqlite(options, etcd, { path, ids }));
    checkDestination(last, etcd);
    if (!(await beginEtcdJournal(etcd, last))) throw takenMeanwhile(etcd);
    onStep?.("begun");
    writeJournalUrl(dataDir, withAbsolutePaths(url));
    onStep?.("noted");
    return summaryOf(last);
  });
}

/** Returns the ids of the directory's masters. A new directory gets the first master's folder. */
export async function lockMasters(dataDir: string, locks: Closer): Promise<readonly string[]> {
  const dir = mastersDir(dataDir);
  makePrivateDir(dir);
  const folders = readdirSync(dir, { withFileTypes: true }).filter((entry) => !entry.isFile());
  const ids = folders.length > 0 ? folders.map(({ name }) => name).toSorted() : ["m1"];
  for (const id of ids) {
    makePrivateDir(join(dir, id));
    const lock = await waitForFileLock(join(dir, id, "lock"));
    if (!lock.taken) {
      throw new SkeinError("conflict", `Master ${id} runs in ${dataDir}: ${lock.by}.`, {
        hint: "Stop all masters, then run this command again. Workers may keep running.",
      });
    }
    locks.defer(() => lock.release());
  }
  return ids;
}

async function closeSqlite(
  { dataDir, log, onStep }: MoveOptions,
  etcd: EtcdClient,
  { path, ids }: { readonly path: string; readonly ids: readonly string[] },
): Promise<StoredBatch> {
  const { prefix } = etcd.place;
  if (!(await isPrefixEmpty(etcd))) {
    throw new SkeinError("conflict", `etcd already has keys under ${prefix}.`, {
      hint: "End the URL with a prefix that nothing else uses. The journal is still in SQLite.",
    });
  }
  onStep?.("checked");
  const to = { cluster: etcd.clusterId, prefix };
  const last = await prepareLastBatch({ dataDir, url: `sqlite:${path}`, ids, to, log });
  onStep?.("prepared");
  checkAppended(endSqliteJournal(path, last), "SQLite");
  onStep?.("closed");
  return decodeBatch(last.bytes);
}

function checkDestination(last: StoredBatch, { clusterId, place }: EtcdClient): void {
  const to = decodeEntries(last.bytes, last.format).find((entry) => entry.kind === "moved");
  if (to?.cluster === clusterId && to.prefix === place.prefix) return;
  const begun = `This journal has begun to move to ${to?.prefix} in etcd cluster ${to?.cluster}`;
  const message = `${begun}, but the URL names ${place.prefix} in cluster ${clusterId}.`;
  throw new SkeinError("conflict", message, {
    hint: "Run the command with the URL of the first try. A journal must never continue in two places.",
  });
}

function takenMeanwhile({ place: { prefix } }: EtcdClient): SkeinError {
  const message = `Something else has written under ${prefix} in etcd since this move began.`;
  return new SkeinError("conflict", message, {
    hint: `Stop what uses the prefix. If its data is not needed, run \`etcdctl del --prefix ${prefix}\`, then this command again.`,
  });
}

function movedAlready(dataDir: string, url: string): SkeinError {
  return new SkeinError("conflict", `The journal is already in etcd, at ${shownUrl(url)}.`, {
    hint: `If the members or certificates have changed, edit the URL in ${journalFile(dataDir)}. To change to another etcd, run \`skein journal move sqlite\` first.`,
  });
}

function summaryOf({ journalId, index, term }: StoredBatch): MovedJournal {
  return { journalId, index, isNew: term === 1, wasDone: false };
}
