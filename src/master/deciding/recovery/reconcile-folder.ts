// Reconciles a master's folder with the journal before the state is loaded. They disagree in a plain copy of
// a running directory, whose files are read at different times. They also disagree if only the journal was
// restored from an older copy, or if it has lost its newest batches.
//
// - Batches that the history has and the journal lacks were acknowledged, so they are appended again. The
//   hash chain ensures that none lands in the wrong place.
// - If the journal has diverged, or the history has a gap, the folder is rolled back to the last common
//   batch. Otherwise new jobs would reuse job numbers and get other jobs' outcomes.
// - The evidence is stored before the rollback, so that a leader can report the loss (X30).
// - Files are moved aside, not deleted. The history reveals the difference, so it is cut last: after a crash,
//   the whole rollback runs again.

import { existsSync } from "node:fs";
import { mkdir, readdir, rename } from "node:fs/promises";
import { basename, join } from "node:path";
import type { State } from "../../../core/state.ts";
import { headOf } from "../../../journal/chain.ts";
import { JournalHalt } from "../../../journal/halt.ts";
import type { EncodedBatch, Head, Journal, StoredBatch } from "../../../journal/journal.ts";
import { EngineUnavailable } from "../../../journal/unavailable.ts";
import { systemClock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import { agreedOn } from "../../storage/archive/agreed.ts";
import { openArchive, type ArchiveFile } from "../../storage/archive/sqlite/sqlite-archive.ts";
import { addLostCommitsEvidence } from "../../storage/disk/lost-commits-evidence.ts";
import { isKeptName, listKept } from "../../storage/history/kept-snapshots.ts";
import { recoverInstall } from "../../storage/install.ts";
import { loadLatest } from "../../storage/snapshots/snapshot-state.ts";
import { listSnapshots } from "../../storage/snapshots/snapshots.ts";
import { closeState, emptyState } from "../../storage/spill/disk-spill.ts";
import { OwnHistory } from "./own-history.ts";
import { DigestWitness, foldBatch } from "../state-machine/replay.ts";

export interface ReconcileOptions {
  /** The master's own folder; nothing in it is open. */
  readonly dir: string;
  readonly journal: Pick<
    Journal,
    "journalId" | "head" | "read" | "readAfter" | "append" | "trimmed"
  >;
  readonly log: Log;
}

/** Returns the archive, if there is one. It had to be opened to learn its last index. */
export async function reconcileFolder(options: ReconcileOptions): Promise<ArchiveFile | undefined> {
  const { dir, journal } = options;
  await recoverInstall(dir);
  const history = await OwnHistory.open(join(dir, "history"));
  await giveBack(options, history);
  const common = await lastInBoth(options, history);
  const path = join(dir, "archive.db");
  const { journalId } = journal;
  const archive = existsSync(path) ? await openArchive({ path, journalId }) : undefined;
  const [newest] = await listSnapshots(join(dir, "snapshots"));
  const kept = (await listKept(join(dir, "history"))).at(-1);
  const had = Math.max(archive?.added ?? 0, history.last, newest?.index ?? 0, kept?.index ?? 0);
  if (had > common && common > 0)
    await addLostCommitsEvidence(dir, { first: common + 1, index: had });
  else if (had > common || history.last <= (await journal.trimmed())) {
    // The journal no longer has the batches to compare, so only its elections can reveal a commit loss.
    const last = await history.lastPosition(journalId);
    if (last) await addLostCommitsEvidence(dir, last);
  }
  if (had <= common) return archive;
  await archive?.[Symbol.asyncDispose]();
  return goBack(options, { history, common, had, archived: archive?.added ?? 0 });
}

interface Divergence {
  readonly history: OwnHistory;
  /** The last batch that journal and folder both have. */
  readonly common: number;
  /** The last batch that the folder has. */
  readonly had: number;
  readonly archived: number;
}

/** Rolls the folder back to the last common batch. */
async function goBack(
  options: ReconcileOptions,
  { history, common, had, archived }: Divergence,
): Promise<ArchiveFile | undefined> {
  const { dir, log } = options;
  const moment = new Date(systemClock.wall()).toISOString().replaceAll(/[:.]/g, "-");
  const aside = join(dir, `aside-${moment}`);
  const state = archived > common ? await stateAt(options, common) : undefined;
  if (archived > common && !state) {
    await moveAside(dir, aside, (name) => name.startsWith("archive.db"));
  }
  const archive = await openAgain(options, state);
  if (state) closeState(state);
  const isLater = (name: string) => Number(/\d+/.exec(name)?.[0] ?? 0) > common;
  await moveAside(join(dir, "snapshots"), join(aside, "snapshots"), isLater);
  const isKeptLater = (name: string) => isKeptName(name) && isLater(name);
  await moveAside(join(dir, "history"), join(aside, "history"), isKeptLater);
  await history.cutAfter(common, join(aside, "history"));
  const words =
    "journal has diverged from this master's history; resuming from the last common batch";
  log.warn(words, { last: common, had, aside });
  return archive;
}

async function openAgain(
  { dir, journal }: ReconcileOptions,
  state: State | undefined,
): Promise<ArchiveFile | undefined> {
  const path = join(dir, "archive.db");
  const { journalId } = journal;
  if (!existsSync(path)) return undefined;
  return openArchive({ path, journalId, ...(state && { takeBack: agreedOn(state) }) });
}

// ── restoring lost batches ───────────────────────────────────────────────────────────────

async function giveBack({ journal, log }: ReconcileOptions, history: OwnHistory): Promise<void> {
  const before = await journal.head();
  let head: Head = before;
  for (;;) {
    const batch = await history.batch(head.index + 1);
    if (!batch || !follows(journal.journalId, head, batch)) break;
    const result = await journal.append(head.index, encodedOf(batch));
    if (result.kind === "unknown") throw new EngineUnavailable(result.cause.message);
    if (result.kind === "refused") throw notTaken(batch.index, history.last, result.why);
    if (result.kind === "conflict") {
      // Another master may be restoring the same batch. If the head was stale, the caller retries.
      const there = await journal.read(batch.index);
      if (!there)
        throw new EngineUnavailable(
          `the journal returned conflicting results for batch ${batch.index}`,
        );
      if (there.hash !== batch.hash) break;
    }
    head = headOf(batch);
  }
  if (head.index === before.index) return;
  const words = "re-appended batches that the journal had lost";
  log.warn(words, { first: before.index + 1, last: head.index });
}

function follows(journalId: string, head: Head, batch: StoredBatch): boolean {
  return (
    batch.journalId === journalId && batch.previousHash === head.hash && batch.term >= head.term
  );
}

function encodedOf({ encoded, ...batch }: StoredBatch): EncodedBatch {
  const { journalId, index, term, batchId, previousHash, hash } = batch;
  return { bytes: encoded, journalId, index, term, batchId, previousHash, hash };
}

function notTaken(first: number, last: number, why: string): JournalHalt {
  return new JournalHalt("head_went_back", {
    what: `the journal has lost batches ${first} to ${last}, and this master failed to re-append its copies`,
    why,
    todo: "Free up space for the journal, then restart this master",
  });
}

// ── finding the last common batch ────────────────────────────────────────────────────────

/** The index up to which the folder is valid. A batch that one side lacks is not a difference. */
async function lastInBoth({ journal }: ReconcileOptions, history: OwnHistory): Promise<number> {
  const head = await journal.head();
  const differs = async (index: number, of: "hash" | "previousHash") => {
    const [here, there] = [await history.batch(index), await journal.read(index)];
    if (!here || !there || here.journalId !== there.journalId) return false;
    return here[of] !== there[of];
  };
  let high = Math.min(head.index, history.last);
  if (high === 0 || !(await differs(high, "hash"))) return head.index;
  let low = Math.max(await journal.trimmed(), history.first - 1);
  if (await differs(low + 1, "previousHash")) return 0;
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (await differs(middle, "hash")) high = middle;
    else low = middle;
  }
  return low;
}

/** Undefined if the snapshots and the journal do not reach back to that index. */
async function stateAt(
  { dir, journal }: ReconcileOptions,
  index: number,
): Promise<State | undefined> {
  const { journalId } = journal;
  const wanted = { journalId, indexMax: index };
  const state =
    (await loadLatest(join(dir, "snapshots"), wanted, { dir })) ?? emptyState(journalId, { dir });
  if (state.index < (await journal.trimmed())) return void closeState(state);
  const { check } = new DigestWitness();
  while (state.index < index) {
    for (const batch of await journal.readAfter(state.index)) {
      if (batch.index <= index) foldBatch(state, batch, check);
    }
  }
  return state;
}

async function moveAside(
  from: string,
  to: string,
  isMeant: (name: string) => boolean,
): Promise<void> {
  const names = await readdir(from).catch(() => []); // a missing folder has no files
  for (const name of names.filter(isMeant)) {
    await mkdir(to, { recursive: true });
    await rename(join(from, name), join(to, basename(name)));
  }
}
