// Reads small snapshots in one piece, for tests that inspect their bytes or have no disk.

import type { State } from "../../../core/state.ts";
import { decodeWhole, verified } from "./snapshot-state.ts";
import { openSnapshot, type SnapshotHeader } from "./snapshots.ts";

export interface Snapshot extends SnapshotHeader {
  readonly bytes: Uint8Array;
}

export async function readSnapshot(file: string): Promise<Snapshot> {
  await using snapshot = await openSnapshot(file);
  const { journalId, index, term, time, wall, digest } = snapshot;
  const bytes = Buffer.concat(Array.from(snapshot.chunks(), (chunk) => Buffer.from(chunk)));
  return { journalId, index, term, time, wall, digest, bytes };
}

export function decodeSnapshot(snapshot: Pick<Snapshot, "bytes" | "digest" | "index">): State {
  return verified(decodeWhole(snapshot.bytes), snapshot);
}
