// Moves a data directory's journal from SQLite to etcd or PostgreSQL (M3).
//
// - The move holds the lock of every master's folder, so none of them runs.
// - SQLite is closed before the new engine begins, so the two never both take batches.
// - SQLite's last batch names the destination. A move that was interrupted continues only
//   there, because the journal may already have begun there.
// - A finished move is never repeated. If the engine has lost the journal since, beginning again would hide that.

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { decodeBatch } from "../../../journal/batch.ts";
import { openJournal } from "../../../journal/engines.ts";
import type { StoredBatch } from "../../../journal/journal.ts";
import { endOfSqliteJournal, endSqliteJournal } from "../../../journal/sqlite/end.ts";
import { waitForFileLock } from "../../../lib/files/file-lock.ts";
import { makePrivateDir } from "../../../lib/files/private-files.ts";
import { engineName, shownUrl } from "../../../locations/journal-url.ts";
import { journalFile, readJournalUrl } from "../../../locations/journal-file.ts";
import { isPostgresUrl, withAbsolutePaths } from "../../../locations/journal-url.ts";
import { writeJournalUrl } from "../../../locations/journal-file.ts";
import { mastersDir } from "../../../locations/master-addresses.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { decodeEntries } from "../../deciding/state-machine/codec.ts";
import { checkNotLeft } from "../disk/journal-url.ts";
import { withDestination, type Destination, type DestinationOptions } from "./destination.ts";
import { checkAppended, prepareLastBatch, type LastBatchOptions } from "./last-batch.ts";

export type MoveStep = "checked" | "prepared" | "closed" | "begun" | "stored" | "noted";

export interface MoveOptions
  extends DestinationOptions, Pick<LastBatchOptions, "check" | "onLevel"> {
  /** Called after each step, once the step is durable. */
  readonly onStep?: (step: MoveStep) => void;
}

export interface MovedJournal {
  readonly journalId: string;
  /** The first batch in the new engine. */
  readonly index: number;
  /** The directory had no cluster before. */
  readonly isNew: boolean;
  /** An earlier run had finished the move. */
  readonly wasDone: boolean;
}

export async function moveJournal(options: MoveOptions): Promise<MovedJournal> {
  const { dataDir, url, onStep } = options;
  checkNotLeft(dataDir);
  await using locks = new AsyncDisposableStack();
  const path = join(dataDir, "journal.db");
  const ids = readJournalUrl(dataDir) === undefined ? await lockMasters(dataDir, locks) : [];
  const ended = endOfSqliteJournal(path);
  // The file is read again, because another move may have held the locks.
  const noted = readJournalUrl(dataDir);
  if (ended && noted === withAbsolutePaths(url)) return { ...summaryOf(ended), wasDone: true };
  if (noted !== undefined) throw movedAlready(dataDir, noted);
  return await withDestination(options, async (destination) => {
    const last = ended ?? (await closeSqlite(options, destination, { path, ids }));
    checkDestination(last, destination.to);
    await destination.begin(last);
    onStep?.("begun");
    if (options.isComplete) return summaryOf(last);
    writeJournalUrl(dataDir, withAbsolutePaths(url));
    onStep?.("noted");
    return summaryOf(last);
  });
}

/** Returns the ids of the directory's masters. A new directory gets the first master's folder. */
export async function lockMasters(
  dataDir: string,
  locks: AsyncDisposableStack,
): Promise<readonly string[]> {
  const dir = mastersDir(dataDir);
  makePrivateDir(dir);
  const folders = readdirSync(dir, { withFileTypes: true }).filter((entry) => !entry.isFile());
  const ids = folders.length > 0 ? folders.map(({ name }) => name).toSorted() : ["m1"];
  for (const id of ids) {
    makePrivateDir(join(dir, id));
    const lock = await waitForFileLock(join(dir, id, "lock"));
    if (!lock.taken) {
      throw new SkeinError("conflict", `Master ${id} is running in ${dataDir}: ${lock.by}.`, {
        hint: "Stop all masters, then rerun this command. Workers may keep running.",
      });
    }
    locks.defer(() => lock.release());
  }
  return ids;
}

async function closeSqlite(
  { dataDir, log, check, onLevel, onStep }: MoveOptions,
  destination: Destination,
  { path, ids }: { readonly path: string; readonly ids: readonly string[] },
): Promise<StoredBatch> {
  const url = `sqlite:${path}`;
  await destination.claim(async () => {
    await using journal = await openJournal(url);
    return journal.journalId;
  });
  onStep?.("checked");
  const last = await prepareLastBatch({
    dataDir,
    url,
    ids,
    to: destination.to,
    check,
    onLevel,
    log,
  });
  onStep?.("prepared");
  checkAppended(endSqliteJournal(path, last), "SQLite");
  onStep?.("closed");
  return decodeBatch(last.bytes);
}

function checkDestination(last: StoredBatch, wanted: Destination["to"]): void {
  const to = decodeEntries(last.bytes, last.format).find((entry) => entry.kind === "moved");
  if (to?.cluster === wanted.cluster && to.prefix === wanted.prefix) return;
  const begun = `This journal is already being moved to ${to?.prefix} in ${engineName(to?.cluster ?? "")} cluster ${to?.cluster}`;
  const message = `${begun}, but the URL specifies ${wanted.prefix} in cluster ${wanted.cluster}.`;
  throw new SkeinError("conflict", message, {
    hint: "Run the command with the URL from the first attempt. A journal must never continue in two places.",
  });
}

export function movedAlready(dataDir: string, url: string): SkeinError {
  const edit = `edit the URL in ${journalFile(dataDir)}`;
  const restore = "use `skein backup` and `skein restore`";
  const message = `The journal is already in ${engineName(url)}, at ${shownUrl(url)}.`;
  return new SkeinError("conflict", message, {
    hint: isPostgresUrl(url)
      ? `If the address or the password has changed, ${edit}. To leave this database, ${restore}.`
      : `If the members or certificates have changed, ${edit}. To switch to another etcd, run \`skein journal move sqlite\` first. For PostgreSQL, ${restore}.`,
  });
}

function summaryOf({ journalId, index, term }: StoredBatch): MovedJournal {
  return { journalId, index, isNew: term === 1, wasDone: false };
}
