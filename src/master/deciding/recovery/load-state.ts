// Loads the state at the journal's head from a snapshot and the batches after it. On the way, it adds missing
// batches to the archive and the history.

import { createState, type State } from "../../../core/state.ts";
import { despiteTrims, JournalHalt } from "../../../journal/halt.ts";
import { readBytesDefault, zeroHash } from "../../../journal/journal.ts";
import type { Journal, StoredBatch } from "../../../journal/journal.ts";
import { delay } from "../../../lib/abort.ts";
import type { Log } from "../../../lib/log.ts";
import type { PayloadStore } from "../../../payloads/payload-store.ts";
import type { Archive } from "../../storage/archive/archive.ts";
import type { Downloads } from "../../storage/checkpoints/downloads.ts";
import { feedArchive } from "../feed.ts";
import type { History } from "../../storage/history/history.ts";
import { closeState, emptyState, type SpillOptions } from "../../storage/spill/disk-spill.ts";
import { DigestWitness, foldBatch, type Difference } from "../state-machine/replay.ts";
import type { LoadedState } from "../state-machine/state-machine.ts";

export interface LoadStateOptions {
  readonly journal: Journal;
  readonly archive: Archive;
  readonly history: History;
  /** Used to delete the payloads that were freed while this master was away. */
  readonly payloads?: Pick<PayloadStore, "delete">;
  readonly log: Log;
  /** The newest usable snapshot up to an index, if there is one. */
  readonly snapshot: (indexMax: number) => Promise<State | undefined>;
  /** Storage for the waiting jobs of a state that starts empty. By default they stay in memory. */
  readonly spill?: SpillOptions;
  /** On PostgreSQL, these fill the folder from a cluster checkpoint. */
  readonly downloads?: Pick<Downloads, "restore" | "skipAhead" | "followHistory"> | undefined;
  /** This master's incarnation. A wrong last digest halts it only if it is alone or wrote that digest (L10). */
  readonly incarnation: string;
}

export function loadState(options: LoadStateOptions): Promise<LoadedState> {
  return despiteTrims(options, (trimmed) => loadOnce(options, trimmed));
}

async function loadOnce(options: LoadStateOptions, trimmed: number): Promise<LoadedState> {
  const { journal, spill } = options;
  const state =
    (await startingState(options, trimmed)) ??
    (spill ? emptyState(journal.journalId, spill) : createState(journal.journalId));
  try {
    return await replayOnto(state, options, trimmed);
  } catch (error) {
    closeState(state);
    throw error;
  }
}

async function replayOnto(
  state: State,
  options: LoadStateOptions,
  trimmed: number,
): Promise<LoadedState> {
  const { journal, archive, history, payloads, downloads, log } = options;
  if (state.index < trimmed) {
    throw new JournalHalt("trimmed", {
      what: `the journal begins at batch ${trimmed + 1}, but the newest usable snapshot is at ${state.index}`,
      why: "the batches between them are no longer available",
      todo: "restore a newer snapshot into the data directory, or restore from a backup",
    });
  }
  const from = state.index;
  // The journal no longer has these batches. The archive records the gap, and a repair closes it (A11).
  if (archive.added < from) {
    const [first, last] = [archive.added + 1, from];
    log.warn("the archive is missing data from before the snapshot", { first, last });
    archive.skipTo(from);
  }
  const witness = new DigestWitness((difference) => {
    log.error("replayed state does not match the journal's digest", { ...difference });
  });
  using _ = archive.deferIdFilter?.();
  const freed: string[] = [];
  let hash = zeroHash;
  for (;;) {
    // Ask for the head, because a read may lag behind it, and a leader whose batch was refused must continue
    // from its own last batch. The head's hash applies only if the state is at the head.
    const head = await journal.head();
    checkHead(head.index, "snapshot is at", from);
    checkHead(head.index, "archive is at", archive.added);
    if (hash === zeroHash && head.index === state.index) hash = head.hash;
    if (head.index <= state.index) break;
    for (const batch of await readInStep(options, state.index)) {
      hash = batch.hash;
      if (batch.index > history.added) history.add(batch.index, batch.wall, batch.encoded);
      foldBatch(state, batch, witness.check, (effects) => {
        if (batch.index <= archive.added) return;
        for (const one of effects) if (one.kind === "payloadsFreed") freed.push(...one.hashes);
        feedArchive(state, { index: batch.index, wall: batch.wall, effects }, archive);
      });
    }
  }
  await payloads?.delete(freed.filter((hash) => !state.payloads.has(hash)));
  log.info("caught up with the journal", {
    index: state.index,
    term: state.term,
    jobs: state.jobs.size,
    snapshot: from,
  });
  const { last } = witness;
  // Other masters can settle a dispute, unless there are none or this master wrote the digest. The last
  // digest is always the current leader's, because every election carries one.
  const own = state.leader?.incarnation === options.incarnation;
  if (last && (own || state.masters.size < 2)) throw contradicted(last);
  downloads?.followHistory();
  return { state, hash, disputedIndex: last?.index ?? 0 };
}

async function startingState(
  { archive, downloads, snapshot }: LoadStateOptions,
  trimmed: number,
): Promise<State | undefined> {
  if (archive.added === 0 && trimmed === 0) await downloads?.skipAhead();
  // Prefer a snapshot no later than the archive's end, so that the archive gets every missing batch.
  const own = await snapshot(archive.added);
  if ((own?.index ?? 0) >= trimmed) return own;
  if (own) closeState(own);
  await downloads?.restore();
  // With cluster checkpoints the archive never skips, or the next one would make its gap permanent (O13).
  return snapshot(downloads ? archive.added : Infinity);
}

/** The journal is read faster than the archive and the history are written, and the difference would pile up in memory. */
const leadBytesMax = 16 * 1024 * 1024;
/** A slow disk may slow a master down, but a stuck one must not stop it. */
const waitMs = 1_000;

type Writer = Pick<Archive, "queuedBytes" | "failure">;

/** Reads the batches after `index`, and gives the archive and the history time to catch up with the earlier ones. */
export async function readInStep(
  {
    journal,
    archive,
    history,
  }: { journal: Pick<Journal, "readAfter">; archive: Writer; history: Writer },
  index: number,
): Promise<readonly StoredBatch[]> {
  const batches = await journal.readAfter(index);
  const bytes = batches.reduce((sum, { encoded }) => sum + encoded.length, 0);
  // The wait is in proportion to the read, so a standby at the head of a quiet journal is not delayed.
  const until = performance.now() + (waitMs * bytes) / readBytesDefault;
  const isBehind = ({ queuedBytes, failure }: Writer) => queuedBytes > leadBytesMax && !failure;
  while ((isBehind(archive) || isBehind(history)) && performance.now() < until) await delay(10);
  return batches;
}

function contradicted({ index, own, recorded }: Difference): JournalHalt {
  return new JournalHalt("corrupt", {
    what: `the state before batch ${index} has digest ${own}, but the journal records ${recorded}`,
    why: "replay must produce the same state on every master",
    todo: "preserve all files and report this; do not delete the journal",
  });
}

/** Halts if the journal ends before an index that was once durable (J5). */
function checkHead(head: number, what: string, index: number): void {
  if (head >= index) return;
  throw new JournalHalt("head_went_back", {
    what: `the journal ends at batch ${head}, but the ${what} ${index}`,
    why: "the journal has lost acknowledged writes",
    todo: "restore the newest copy of the journal, or start over from a backup with `skein restore`",
  });
}
