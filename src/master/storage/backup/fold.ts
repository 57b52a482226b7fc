// Computes a backup's final state by applying its history to its snapshot.

import type { State } from "../../../core/state.ts";
import { decodeBatch } from "../../../journal/batch.ts";
import { checkNext, headOf } from "../../../journal/chain.ts";
import type { StoredBatch } from "../../../journal/journal.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Archive } from "../archive/archive.ts";
import { feedArchive } from "../../deciding/feed.ts";
import { listSegments } from "../history/history-folder.ts";
import { readSegment } from "../history/segment.ts";
import { DigestWitness, foldBatch } from "../../deciding/state-machine/replay.ts";
import { loadSnapshot } from "../snapshots/snapshot-state.ts";
import { closeState, emptyState } from "../spill/disk-spill.ts";

/** Disposal closes the state. */
export interface Folded extends Disposable {
  readonly state: State;
  /** The last batch that the state includes. */
  readonly last: StoredBatch;
}

export interface FoldOptions {
  /** A folder for the scratch files of waiting jobs. */
  readonly dir: string;
  readonly snapshot: string | undefined;
  readonly history: string;
  readonly journalId: string;
  /** If given, this archive receives the batches that it lacks. */
  readonly archive?: Archive;
}

const queuedBytesMax = 16 * 1024 * 1024;

/** Also verifies each batch's checksum, index, hash chain and digests. */
export async function foldAll(options: FoldOptions): Promise<Folded> {
  const { dir, journalId, snapshot } = options;
  const state =
    snapshot === undefined ? emptyState(journalId, { dir }) : await loadSnapshot(snapshot, { dir });
  try {
    return {
      state,
      last: await foldOnto(state, options),
      [Symbol.dispose]: () => closeState(state),
    };
  } catch (error) {
    closeState(state);
    throw error;
  }
}

async function foldOnto(state: State, options: FoldOptions): Promise<StoredBatch> {
  const { journalId, archive } = options;
  if (state.journalId !== journalId)
    throw unusable(`its snapshot belongs to journal ${state.journalId}`);
  const witness = new DigestWitness();
  let last: StoredBatch | undefined;
  for await (const batch of batchesIn(options.history, journalId)) {
    if (batch.index <= state.index) last = batch;
    if (batch.index <= state.index) continue;
    foldBatch(state, batch, witness.check, (effects) => {
      if (!archive || batch.index <= archive.added) return;
      feedArchive(state, { index: batch.index, wall: batch.wall, effects }, archive);
    });
    last = batch;
    if (archive && archive.queuedBytes > queuedBytesMax) await archive.flush();
  }
  if (witness.last) {
    const { index, own, recorded } = witness.last;
    throw unusable(`the state before batch ${index} has digest ${own}, not ${recorded}`);
  }
  if (last?.index === state.index) return last;
  throw unusable(
    `its state is at batch ${state.index}, but its history ends at ${last?.index ?? 0}`,
  );
}

async function* batchesIn(folder: string, journalId: string): AsyncGenerator<StoredBatch> {
  let before: StoredBatch | undefined;
  for (const segment of await listSegments(folder)) {
    for (const { bytes } of await readSegment(segment)) {
      const batch = decodeBatch(bytes);
      if (before && batch.index <= before.index) continue; // A segment can be both plain and sealed.
      // Old batches may have gaps from pruning or loss. Folding rejects any gap after the snapshot.
      if (before?.index === batch.index - 1) checkNext(journalId, headOf(before), batch);
      before = batch;
      yield batch;
    }
  }
}

function unusable(why: string): SkeinError {
  return new SkeinError("data_unusable", `This backup does not contain a valid state: ${why}.`, {
    hint: "Create a new backup, or use an older one.",
  });
}
