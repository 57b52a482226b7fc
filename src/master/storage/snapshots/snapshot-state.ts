// Converts between the state and a snapshot's bytes, which are the output of core/snapshot.ts as MessagePack.
// Files are written and read in chunks, because a backlog may be many times larger than the memory.

import { createDigestMemory, digest, touchAll } from "../../../core/digest.ts";
import { plain } from "../../../core/plain.ts";
import { decodeState, encodeJobs, encodeState, storedFields } from "../../../core/snapshot.ts";
import type { Plain } from "../../../core/snapshot.ts";
import type { State } from "../../../core/state.ts";
import { ExactDecoder, ExactEncoder } from "../../../lib/msgpack.ts";
import { ChunkReader, ChunkWriter } from "../../../lib/msgpack-chunks.ts";
import { checkReadable } from "../../deciding/state-machine/replay.ts";
import {
  closeState,
  withDiskSpill,
  type DiskSpill,
  type SpillOptions,
} from "../spill/disk-spill.ts";
import { openLatest, openSnapshot } from "./snapshots.ts";
import type { OpenSnapshot, SnapshotFilter, SnapshotHeader } from "./snapshots.ts";

/** Holds all jobs in memory, so the caller must bound the state's size. */
export function encodeSnapshot(state: State): Uint8Array {
  const encoder = new ExactEncoder({ maxDepth: 64, initialBufferSize: state.bytes });
  return encoder.encodeSharedRef(encodeState(state));
}

export function decodeWhole(bytes: Uint8Array): State {
  return decodeState(new ExactDecoder().decode(bytes) as Plain);
}

/** The state must not change until the last chunk is taken. The jobs come last, so that a reader can stream them too. */
export function* snapshotChunks(state: State): Generator<Uint8Array> {
  const { jobs: _, ...rest } = storedFields(state);
  const writer = new ChunkWriter();
  writer.beginMap(Object.keys(rest).length + 1);
  for (const item of Object.entries(rest).flat()) yield* writePlain(writer, item);
  writer.write("jobs");
  const { count, items } = encodeJobs(state);
  writer.beginArray(count);
  for (const item of items) {
    writer.write(item);
    if (writer.hasChunk) yield* writer.take();
  }
  yield* writer.take();
}

/** The items of a longer collection are small, so each is copied whole. */
const descendedItemsMax = 100;

/** Writes `plain(value)` without holding all of that copy, because there may be a key or a tenant for each job. */
function* writePlain(writer: ChunkWriter, value: unknown): Generator<Uint8Array> {
  if (value instanceof Map || value instanceof Set || Array.isArray(value)) {
    const size = Array.isArray(value) ? value.length : value.size;
    writer.beginArray(size);
    for (const item of value) {
      if (size <= descendedItemsMax) yield* writePlain(writer, item);
      else writer.write(plain(item));
      if (writer.hasChunk) yield* writer.take();
    }
  } else if (typeof value === "object" && value !== null && !ArrayBuffer.isView(value)) {
    const entries = Object.entries(value);
    writer.beginMap(entries.length);
    for (const item of entries.flat()) yield* writePlain(writer, item);
  } else writer.write(plain(value));
}

/** Reads, verifies and decodes a snapshot file. */
export async function loadSnapshot(file: string, spill: SpillOptions): Promise<State> {
  await using snapshot = await openSnapshot(file);
  return decodeOpen(snapshot, spill);
}

/** Throws unless the file gives the state that it was written from (A4). */
export async function checkLoads(file: string, spill: SpillOptions): Promise<void> {
  closeState(await loadSnapshot(file, spill));
}

/** Loads the newest usable snapshot in a folder, if there is one. */
export async function loadLatest(
  dir: string,
  wanted: SnapshotFilter,
  spill: SpillOptions,
): Promise<State | undefined> {
  await using snapshot = (await openLatest(dir, wanted)).found?.snapshot;
  return snapshot && decodeOpen(snapshot, spill);
}

/** Throws unless the state has the header's digest. The state keeps the file open for the bodies in it. */
export function decodeOpen(snapshot: OpenSnapshot, options: SpillOptions): State {
  return withDiskSpill(options, (spill) => verified(decodeChunks(snapshot, spill), snapshot));
}

function decodeChunks(snapshot: OpenSnapshot, spill: DiskSpill): State {
  const reader = new ChunkReader(snapshot.chunks());
  const fields: Record<string, Plain> = {};
  // The casts trust the snapshot, whose hash was verified.
  for (let left = reader.beginMap(); left > 0; left--) {
    const name = reader.read() as string;
    if (name === "jobs" && left === 1)
      return decodeState(fields, { jobs: jobsIn(reader, spill.keepIn(snapshot.share())), spill });
    fields[name] = reader.read() as Plain;
    if (name === "featureLevel") checkReadable(Number(fields[name]));
  }
  return decodeState(fields, { spill });
}

/** Yields the items of `jobs`. Rows come with a function that leaves a range of them in the file. */
function* jobsIn(reader: ChunkReader, ranges: ReturnType<DiskSpill["keepIn"]>) {
  for (const rows of reader.items()) {
    if (!(rows instanceof Uint8Array)) {
      yield rows as Plain;
      continue;
    }
    const offset = reader.offset - rows.length;
    const keep = (start: number, length: number) =>
      ranges.keep(offset + start, rows.subarray(start, start + length));
    yield { rows, keep };
  }
  ranges.loaded();
}

export function verified(state: State, snapshot: Pick<SnapshotHeader, "digest" | "index">): State {
  const own = digest(state, createDigestMemory());
  if (own !== snapshot.digest || state.index !== snapshot.index) {
    throw new Error(
      `the snapshot at ${snapshot.index} has digest ${own}, but its header records ${snapshot.digest}`,
    );
  }
  touchAll(state);
  return state;
}
