// Prepares a move: wins an election in the old engine, brings every master's folder up to that batch, and
// composes the first batch of the new one. Masters of the previous release can still continue from what this writes.
//
// The new engine gets none of the earlier batches, so each folder needs a snapshot and a complete archive. The
// snapshot stops before the last batch, so every master that starts from it must understand `moved`.

import { randomBytes } from "node:crypto";
import { basename, join } from "node:path";
import { levelRaise, lowestLevelCap } from "../../../core/masters/feature-level.ts";
import { decide, openTurn } from "../../../core/machine.ts";
import type { State } from "../../../core/state.ts";
import { emit } from "../../../core/turn.ts";
import { decodeBatch, newBatchId } from "../../../journal/batch.ts";
import { openJournal } from "../../../journal/engines.ts";
import { JournalHalt } from "../../../journal/halt.ts";
import type { AppendResult, EncodedBatch, Journal } from "../../../journal/journal.ts";
import { systemClock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import { mastersDir } from "../../../locations/master-addresses.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { openArchive } from "../archive/sqlite/sqlite-archive.ts";
import { openHistory } from "../history/history.ts";
import { toError } from "../../deciding/loop/propose.ts";
import { loadState } from "../../deciding/recovery/load-state.ts";
import { reconcileFolder } from "../../deciding/recovery/reconcile-folder.ts";
import { entriesOfStorage } from "../../deciding/state-machine/lost-commits-alert.ts";
import { StateMachine } from "../../deciding/state-machine/state-machine.ts";
import { checkLoads, loadLatest, snapshotChunks } from "../snapshots/snapshot-state.ts";
import { latestUsableFile, recentSnapshots } from "../snapshots/snapshots.ts";
import { snapshotName, writeSnapshot } from "../snapshots/snapshots.ts";
import { closeState } from "../spill/disk-spill.ts";

export interface LastBatchOptions {
  readonly dataDir: string;
  /** The journal that ends. */
  readonly url: string;
  /** The masters of the directory. The caller holds their locks. */
  readonly ids: readonly string[];
  /** The location in etcd or PostgreSQL. Without it, the journal moves to SQLite. */
  readonly to?: { readonly cluster: string; readonly prefix: string };
  /** May refuse the move before its election. `id` is the master that will remain on record. */
  readonly check?: ((state: State, id: string) => Promise<void>) | undefined;
  /** Reports the feature level that the cluster has before the move. */
  readonly onLevel?: ((level: number) => void) | undefined;
  readonly log: Log;
}

export async function prepareLastBatch(options: LastBatchOptions): Promise<EncodedBatch> {
  const { dataDir, url, ids, log } = options;
  await using journal = await openJournal(url);
  const dirs = ids.map((id) => join(mastersDir(dataDir), id));
  // Any folder may have acknowledged batches that the journal has lost. They must precede the election.
  for (const dir of dirs) {
    await using _archive = await reconcileFolder({ dir, journal, log });
  }
  const usable = await thoseThatReach(journal, dirs);
  const [first] = usable;
  const machine = await catchUpFolder(first, journal, log);
  using _state = { [Symbol.dispose]: () => closeState(machine.state) };
  await options.check?.(machine.state, basename(first));
  options.onLevel?.(machine.state.featureLevel);
  await elect(machine, basename(first), journal);
  for (const dir of usable) await keepSnapshot(dir, await catchUpFolder(dir, journal, log));
  return lastBatch(machine, basename(first), options.to);
}

/** Omits the folders that are behind the journal's trim point. Their masters copy from another master when they start. */
async function thoseThatReach(
  journal: Journal,
  dirs: readonly string[],
): Promise<readonly [string, ...string[]]> {
  const trimmed = await journal.trimmed();
  const usable: string[] = [];
  for (const dir of dirs) {
    const found = await latestUsableFile(join(dir, "snapshots"), { journalId: journal.journalId });
    if ((found?.index ?? 0) >= trimmed) usable.push(dir);
  }
  const [first, ...others] = usable;
  if (first !== undefined) return [first, ...others];
  throw new JournalHalt("trimmed", {
    what: `the journal begins at batch ${trimmed + 1}, and no local master has a snapshot that reaches it`,
    why: "the state cannot be built",
    todo: "Start this master alongside another so that it can copy a snapshot. If there is no other master, restore a backup",
  });
}

/** Loads the state as the folder's master would, and makes its archive and history durable up to the head. */
async function catchUpFolder(dir: string, journal: Journal, log: Log): Promise<StateMachine> {
  const { journalId } = journal;
  const snapshots = join(dir, "snapshots");
  await using archive = await openArchive({ path: join(dir, "archive.db"), journalId });
  await using history = await openHistory({
    dir: join(dir, "history"),
    journalId,
    // Only the master knows how much history it was told to keep.
    retain: { ms: Infinity, bytes: Infinity },
    snapshots: () => recentSnapshots(snapshots, journalId),
    log,
  });
  const spill = { dir };
  const snapshot = (indexMax: number) => loadLatest(snapshots, { journalId, indexMax }, spill);
  const loaded = await loadState({
    journal,
    archive,
    history,
    log,
    snapshot,
    spill,
    incarnation: "",
  });
  if (loaded.disputedIndex > 0) {
    throw new JournalHalt("corrupt", {
      what: `master ${basename(dir)}'s state does not match the digest in batch ${loaded.disputedIndex}`,
      why: "a move would make that state the only copy",
      todo: "Start all masters so that they resolve the mismatch, then move the journal",
    });
  }
  await Promise.all([archive.flush(), history.flush()]);
  // The snapshot that the move adds displaces an older one.
  await history.keepSnapshots();
  return new StateMachine(loaded, systemClock, log);
}

async function elect(machine: StateMachine, id: string, journal: Journal): Promise<void> {
  const { masters, index, term, time } = machine.state;
  // The last addresses stay, so that a master that starts from a copy still finds the original (M2).
  const addresses = masters.get(id)?.addresses ?? [];
  // A move must not end a level cap. The next master raises the level further if it has none.
  const levels = [1, Math.max(machine.state.featureLevel, lowestLevelCap)] as const;
  const identity = { id, incarnation: randomBytes(8).toString("hex"), addresses, levels };
  const at = { index: index + 1, term: term + 1, time, wall: Math.floor(systemClock.wall()) };
  // Unlike a master's election, this one leaves the feature level as it is. The last batch raises it.
  const who = { ...identity, term: at.term, digest: machine.digest() };
  // The term and the index fence the last batch, so it needs no leader.
  const resigned = { kind: "resigned", v: 1, to: null, digest: "" } as const;
  // The new engine cannot tell whether the old one was a copy.
  const storage = entriesOfStorage(machine.state, (await journal.identity?.()) ?? {}, at.wall);
  const entries = [{ kind: "elected", v: 1, ...who } as const, ...storage, resigned];
  const elected = machine.encode(at, entries, newBatchId());
  checkAppended(
    await journal.append(index, elected),
    journal.engine === "etcd" ? "etcd" : "SQLite",
  );
  machine.fold(decodeBatch(elected.bytes));
}

async function keepSnapshot(dir: string, machine: StateMachine): Promise<void> {
  const { journalId, index, term, time, wall } = machine.state;
  const header = { journalId, index, term, time, wall, digest: machine.digest() };
  const bytes = snapshotChunks(machine.state);
  using _state = { [Symbol.dispose]: () => closeState(machine.state) };
  const check = (file: string) => checkLoads(file, { dir });
  await writeSnapshot(join(dir, "snapshots"), { ...header, bytes }, { check });
}

function lastBatch(machine: StateMachine, own: string, to: LastBatchOptions["to"]): EncodedBatch {
  const { masters, index, term, time, wall } = machine.state;
  const others = [...masters.keys()].filter((id) => id !== own);
  const requests = [
    // The other masters are stopped, and may be on record with an old version. Each joins when it starts.
    ...others.map((id) => ({ kind: "forgetMaster", id }) as const),
    { kind: "noteSnapshot", index, digest: machine.digest(), file: snapshotName(index) },
    { kind: "trim", below: index + 1 },
    ...(to ? [{ kind: "moveJournal", ...to } as const] : []),
  ] as const;
  const turn = openTurn(machine.state, term, time, wall);
  for (const entry of levelRaise(machine.state)) emit(turn, entry);
  for (const request of requests) {
    const answer = decide(turn, request);
    if (!answer.ok) throw toError(answer);
  }
  return machine.encode(turn, turn.entries, newBatchId());
}

export function checkAppended(result: AppendResult, engine: "SQLite" | "etcd"): void {
  if (result.kind === "appended") return;
  if (result.kind === "conflict") {
    throw new SkeinError("conflict", `A master is writing to the journal in ${engine}.`, {
      hint: "Stop all masters, including those in other data directories, then rerun this command.",
    });
  }
  const why = result.kind === "refused" ? result.why : result.cause.message;
  throw new SkeinError("data_unusable", `The journal in ${engine} cannot be written: ${why}.`, {
    hint: "Check the disk and its free space, then rerun this command.",
  });
}
