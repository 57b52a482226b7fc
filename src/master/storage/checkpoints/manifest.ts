// What a cluster checkpoint consists of. Its row in the database holds this as JSON, so fields may only be added.

import { checkpointRows } from "../../../journal/postgres/checkpoints.ts";
import type { Database } from "../../../journal/postgres/database.ts";
import type { StoreLocation } from "../../../lib/objects/object-store.ts";
import type { IndexRange } from "../archive/archive.ts";
import type { KeptSnapshot } from "../history/kept-snapshots.ts";
import type { Segment } from "../history/segment.ts";

/** `hash` and `bytes` are those of the compressed file. */
export interface StoredFile {
  readonly place: StoreLocation;
  readonly key: string;
  readonly hash: string;
  readonly bytes: number;
}

export interface Checkpoint {
  /** The snapshot's batch. The archive reaches at least this far, and the history exactly. */
  readonly index: number;
  /** When it was made. */
  readonly wall: number;
  /** `size` is that of the file before it was compressed. */
  readonly snapshot: StoredFile & { readonly size: number };
  readonly archive: StoredFile & { readonly size: number };
  /** The address of the bucket that has these two, if they are not in the database. */
  readonly bucket: string | undefined;
  /** The gaps that the archive had when the cluster came to PostgreSQL. */
  readonly lacks: readonly IndexRange[];
  /** The files of the history, oldest first. Here `file` is a name without a folder. */
  readonly segments: readonly (Segment & StoredFile)[];
  readonly kept: readonly (KeptSnapshot & StoredFile)[];
}

/** Newest first. */
export async function readCheckpoints(database: Database): Promise<Checkpoint[]> {
  // make.ts wrote this JSON.
  return (await checkpointRows(database)).map((text) => JSON.parse(text) as Checkpoint);
}

export function filesOf({ snapshot, archive, segments, kept }: Checkpoint): StoredFile[] {
  return [snapshot, archive, ...segments, ...kept];
}
