// The thread that takes snapshots, so that the leader's loop does not have to (A4). It folds the batches
// after the last snapshot into that snapshot's state, writes the file, and verifies it by loading it.

import { createDigestMemory, digest, touchAll } from "../../../core/digest.ts";
import { createState, type State } from "../../../core/state.ts";
import type { StoredBatch } from "../../../journal/journal.ts";
import { serveCalls } from "../../../lib/thread-calls.ts";
import { DigestWitness, foldBatch } from "../../deciding/state-machine/replay.ts";
import { decodeSnapshot, decodeWhole, encodeSnapshot } from "./snapshot-state.ts";
import { readSnapshot, writeSnapshot } from "./snapshots.ts";

export interface SnapshotCalls {
  /** Starts from a snapshot file, or from the empty state. Returns the state's index. */
  begin(journalId: string, file: string | undefined): Promise<number>;
  /** Replaces the state with an encoded one. Returns its index. */
  replace(bytes: Uint8Array): number;
  /** Applies contiguous batches. Returns the new index. */
  fold(batches: readonly StoredBatch[]): number;
  digest(): string;
  /** Writes the snapshot into `dir` and verifies it. This must be the last call. */
  finish(dir: string): Promise<{ index: number; digest: string; file: string; size: number }>;
}

let state: State = createState("");

const witness = new DigestWitness();

const handlers: SnapshotCalls = {
  async begin(journalId, file) {
    state = file === undefined ? createState(journalId) : decodeSnapshot(await readSnapshot(file));
    return state.index;
  },
  replace(bytes) {
    state = decodeWhole(bytes);
    return state.index;
  },
  fold(batches) {
    for (const batch of batches) {
      if (batch.index > state.index) foldBatch(state, batch, witness.check);
    }
    return state.index;
  },
  digest: digestOfAll,
  finish,
};

serveCalls<SnapshotCalls, string>(handlers, {
  encodeError: (error) => (error instanceof Error ? (error.stack ?? error.message) : String(error)),
});

async function finish(dir: string) {
  const { journalId, index, term, time, wall } = state;
  if (witness.last) {
    const { index: at, own: found, recorded } = witness.last;
    throw new Error(`digest ${found} before batch ${at}, but the journal records ${recorded}`);
  }
  const own = digestOfAll();
  const header = { journalId, index, term, time, wall, digest: own };
  const written = await writeSnapshot(dir, { ...header, bytes: takeBytes() });
  const read = await readSnapshot(written.file);
  decodeSnapshot(read);
  return { index, digest: own, file: written.file, size: read.bytes.length };
}

/** Encodes the state and lets go of it, so that it can be collected before the file is loaded. */
function* takeBytes(): Iterable<Uint8Array> {
  const bytes = encodeSnapshot(state);
  state = createState("");
  yield bytes;
}

/** A digest from scratch: everything counts as touched. */
function digestOfAll(): string {
  touchAll(state);
  return digest(state, createDigestMemory());
}
