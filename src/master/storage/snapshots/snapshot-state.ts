// Converts between the state and a snapshot's bytes, which are the output of core/snapshot.ts as MessagePack.
// A running master writes and reads them in chunks, because the whole file would be another copy of the state.

import { createDigestMemory, digest, touchAll } from "../../../core/digest.ts";
import { decodeState, encodeJobs, encodeState, encodeWithoutJobs } from "../../../core/snapshot.ts";
import type { Plain } from "../../../core/snapshot.ts";
import type { State } from "../../../core/state.ts";
import { ExactDecoder, ExactEncoder } from "../../../lib/msgpack.ts";
import { ChunkReader, ChunkWriter } from "../../../lib/msgpack-chunks.ts";
import { checkReadable } from "../../deciding/state-machine/replay.ts";
import { openLatest, openSnapshot, roomFor } from "./snapshots.ts";
import type { OpenSnapshot, Snapshot, SnapshotFilter } from "./snapshots.ts";

export function encodeSnapshot(state: State): Uint8Array {
  const encoder = new ExactEncoder({ maxDepth: 64, initialBufferSize: roomFor(state.bytes) });
  return encoder.encodeSharedRef(encodeState(state));
}

export function decodeWhole(bytes: Uint8Array): State {
  return decodeState(new ExactDecoder().decode(bytes) as Plain);
}

/** Throws when the state does not have the digest that the snapshot was made with. */
export function decodeSnapshot(snapshot: Pick<Snapshot, "bytes" | "digest" | "index">): State {
  return verified(decodeWhole(snapshot.bytes), snapshot);
}

/** The state must not change until the last chunk is taken. The jobs come last, so that a reader can stream them too. */
export function* snapshotChunks(state: State): Generator<Uint8Array> {
  const { jobs: _, ...rest } = encodeWithoutJobs(state);
  const writer = new ChunkWriter();
  writer.beginMap(Object.keys(rest).length + 1);
  for (const item of Object.entries(rest).flat()) writer.write(item);
  writer.write("jobs");
  const { count, items } = encodeJobs(state);
  writer.beginArray(count);
  for (const item of items) {
    writer.write(item);
    if (writer.hasChunk) yield* writer.take();
  }
  yield* writer.take();
}

/** Reads, verifies and decodes a snapshot file. */
export async function loadSnapshot(file: string): Promise<State> {
  await using snapshot = await openSnapshot(file);
  return decodeOpen(snapshot);
}

/** Loads the newest usable snapshot in a folder, if there is one. */
export async function loadLatest(dir: string, wanted: SnapshotFilter): Promise<State | undefined> {
  await using snapshot = (await openLatest(dir, wanted)).found?.snapshot;
  return snapshot && decodeOpen(snapshot);
}

/** Like `decodeSnapshot`. */
export function decodeOpen(snapshot: OpenSnapshot): State {
  const reader = new ChunkReader(snapshot.chunks());
  const fields: Record<string, Plain> = {};
  // The casts trust the snapshot, whose hash was verified.
  for (let left = reader.beginMap(); left > 0; left--) {
    const name = reader.read() as string;
    if (name === "jobs" && left === 1) {
      return verified(decodeState(fields, { jobs: reader.items() as Iterable<Plain> }), snapshot);
    }
    fields[name] = reader.read() as Plain;
    if (name === "featureLevel") checkReadable(Number(fields[name]));
  }
  return verified(decodeState(fields), snapshot);
}

function verified(state: State, snapshot: Pick<Snapshot, "digest" | "index">): State {
  const own = digest(state, createDigestMemory());
  if (own !== snapshot.digest || state.index !== snapshot.index) {
    throw new Error(
      `the snapshot at ${snapshot.index} has digest ${own}, but its header records ${snapshot.digest}`,
    );
  }
  touchAll(state);
  return state;
}
