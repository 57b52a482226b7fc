// The format of a golden journal: batches as the engines store them, each prefixed with its length (4 bytes,
// big endian). A JSON file next to it holds the expected result of the replay.

import { decodeBatch } from "../../src/journal/batch.ts";
import { checkNext, headOf } from "../../src/journal/chain.ts";
import { emptyHead, type StoredBatch } from "../../src/journal/journal.ts";
import { entryLevels } from "../../src/core/masters/level-table.ts";
import { createState } from "../../src/core/state.ts";
import { decodeEntries } from "../../src/master/deciding/state-machine/codec.ts";
import { createDigestCheck, foldBatch } from "../../src/master/deciding/state-machine/replay.ts";
import { digestOf } from "../simulator/check-state.ts";
import { showState } from "../scenarios/show.ts";

export interface Outcome {
  readonly batches: number;
  readonly entries: number;
  readonly kinds: Readonly<Record<string, number>>;
  readonly digest: string;
  /** The state in readable form, to explain a digest mismatch. */
  readonly state: readonly string[];
}

/** A new kind of entry must be covered by a new golden journal. */
export function untold(outcome: Pick<Outcome, "kinds">): string[] {
  return Object.keys(entryLevels).filter((kind) => !Object.hasOwn(outcome.kinds, kind));
}

export function packBatches(batches: readonly Uint8Array[]): Uint8Array {
  const packed = new Uint8Array(batches.reduce((sum, bytes) => sum + 4 + bytes.length, 0));
  const view = new DataView(packed.buffer);
  let offset = 0;
  for (const bytes of batches) {
    view.setUint32(offset, bytes.length);
    packed.set(bytes, offset + 4);
    offset += 4 + bytes.length;
  }
  return packed;
}

/** Decodes the batches, and checks their format, CRC and hash chain as a master does. */
export function unpackBatches(packed: Uint8Array): StoredBatch[] {
  const view = new DataView(packed.buffer, packed.byteOffset, packed.byteLength);
  const batches: StoredBatch[] = [];
  let head = emptyHead;
  for (let offset = 0; offset < packed.length;) {
    const end = offset + 4 + view.getUint32(offset);
    const batch = decodeBatch(packed.subarray(offset + 4, end));
    checkNext(batches[0]?.journalId ?? batch.journalId, head, batch);
    head = headOf(batch);
    batches.push(batch);
    offset = end;
  }
  return batches;
}

/** Applies all batches, and checks each digest in the journal against the state. */
export function replay(batches: readonly StoredBatch[]): Outcome {
  const state = createState(batches[0]?.journalId ?? "");
  const check = createDigestCheck((index, own, recorded) => {
    throw new Error(`before batch ${index} the state's digest is ${own}, recorded is ${recorded}`);
  });
  const counts = new Map<string, number>();
  for (const batch of batches) {
    foldBatch(state, batch, check);
    for (const { kind } of decodeEntries(batch.bytes, batch.format)) {
      counts.set(kind, (counts.get(kind) ?? 0) + 1);
    }
  }
  const names = { job: (number: number) => `#${number}`, worker: (number: number) => `#${number}` };
  return {
    batches: batches.length,
    entries: [...counts.values()].reduce((sum, count) => sum + count, 0),
    kinds: Object.fromEntries([...counts].toSorted(([a], [b]) => (a < b ? -1 : 1))),
    digest: digestOf(state),
    state: showState(state, names),
  };
}
