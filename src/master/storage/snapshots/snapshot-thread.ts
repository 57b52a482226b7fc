// The thread that takes snapshots, so that the leader's loop does not have to (A4). It folds the batches
// after the last snapshot into that snapshot's state, writes the file, and verifies it by loading it.
//
// The bodies of waiting jobs stay in the snapshot's file, and are copied from there into the next one. So the thread's
// copy of the state takes little more memory than its indexes.

import { join } from "node:path";
import { createDigestMemory, digest, touchAll } from "../../../core/digest.ts";
import { createState, type State } from "../../../core/state.ts";
import { decodeBatch } from "../../../journal/batch.ts";
import type { Head, StoredBatch } from "../../../journal/journal.ts";
import { asError } from "../../../lib/as-error.ts";
import { collectInSteps } from "../../../lib/garbage.ts";
import { serveCalls } from "../../../lib/thread-calls.ts";
import { requireSameRelease } from "../../../lib/thread-release.ts";
import { DigestWitness, foldBatch } from "../../deciding/state-machine/replay.ts";
import { readSegment, type Segment } from "../history/segment.ts";
import { closeState, emptyState, type SpillOptions } from "../spill/disk-spill.ts";
import { checkLoads, loadSnapshot, snapshotChunks } from "./snapshot-state.ts";
import { writeSnapshot } from "./snapshots.ts";
import { listVerified } from "./verified-files.ts";

export interface SnapshotCalls {
  /** Starts from a snapshot file, or from the empty state. `dir` is the master's folder. Returns the state's index. */
  begin(dir: string, journalId: string, file: string | undefined): Promise<number>;
  /** Applies contiguous batches. Returns the new index. */
  fold(batches: readonly StoredBatch[]): number;
  /** Applies a segment's batches up to `last`, or none of them unless their hash chain ends in that batch. */
  foldSegment(segment: Segment, last: ChainEnd): Promise<SegmentOutcome>;
  digest(): string;
  /** Writes the snapshot and verifies it. Only `close` may follow. */
  finish(): Promise<{ index: number; digest: string; file: string; size: number }>;
  verifiedFiles(): ReadonlyMap<string, number>;
  /** Drops the state, and closes its files. */
  close(): void;
}

type ChainEnd = Pick<Head, "index" | "hash">;

type SegmentOutcome =
  | { readonly kind: "folded" }
  /** The segment was sealed or pruned a moment ago. */
  | { readonly kind: "gone" }
  | { readonly kind: "unusable"; readonly why: string };

const collectAboveBytes = 1024 * 1024;

let state: State = createState("");
let spill: SpillOptions = { dir: "" };

const witness = new DigestWitness();

const handlers: SnapshotCalls = {
  async begin(dir, journalId, file) {
    close();
    spill = { dir };
    state = file === undefined ? emptyState(journalId, spill) : await loadSnapshot(file, spill);
    return state.index;
  },
  fold,
  foldSegment,
  digest: digestOfAll,
  finish,
  verifiedFiles: listVerified,
  close,
};

requireSameRelease();
serveCalls<SnapshotCalls, string>(handlers, {
  encodeError: (error) => (error instanceof Error ? (error.stack ?? error.message) : String(error)),
});

function close(): void {
  closeState(state);
  state = createState("");
}

function fold(batches: readonly StoredBatch[]): number {
  for (const batch of batches) {
    if (batch.index > state.index) foldBatch(state, batch, witness.check);
  }
  return state.index;
}

async function foldSegment(segment: Segment, last: ChainEnd): Promise<SegmentOutcome> {
  let batches: readonly StoredBatch[];
  try {
    batches = await readChain(segment, last);
  } catch (error) {
    const isGone = error instanceof Error && "code" in error && error.code === "ENOENT";
    return isGone ? { kind: "gone" } : { kind: "unusable", why: asError(error).message };
  }
  fold(batches);
  return { kind: "folded" };
}

/** Each batch holds the hash of the one before it, so the last hash verifies all of them. */
async function readChain(segment: Segment, last: ChainEnd): Promise<StoredBatch[]> {
  const batches = (await readSegment(segment))
    .filter(({ index }) => index > state.index && index <= last.index)
    .map(({ index, bytes }) => decodeBatch(bytes, index));
  let expected = last.hash;
  for (const { index, hash, previousHash } of batches.toReversed()) {
    if (hash !== expected) throw new Error(`its batch ${index} differs from the journal's`);
    expected = previousHash;
  }
  if (batches[0]?.index !== state.index + 1) throw new Error(`it has no batch ${state.index + 1}`);
  return batches;
}

async function finish() {
  const { journalId, index, term, time, wall } = state;
  if (witness.last) {
    const { index: at, own: found, recorded } = witness.last;
    throw new Error(`digest ${found} before batch ${at}, but the journal records ${recorded}`);
  }
  const own = digestOfAll();
  const header = { journalId, index, term, time, wall, digest: own };
  const isLarge = state.bytes > collectAboveBytes;
  const check = async (file: string) => {
    // Release this state first, or the process would hold three copies of the state.
    close();
    if (isLarge) await collectInSteps();
    await checkLoads(file, spill);
  };
  // A generator keeps its arguments after it has ended, so the content must not hold one during the check.
  const content = { ...header, bytes: { [Symbol.iterator]: () => snapshotChunks(state) } };
  const written = await writeSnapshot(join(spill.dir, "snapshots"), content, { check });
  return { index, digest: own, file: written.file, size: written.size };
}

/** A digest from scratch: everything counts as touched. */
function digestOfAll(): string {
  touchAll(state);
  return digest(state, createDigestMemory());
}
