// Divides `--database-max` among the things that Skein keeps in PostgreSQL (O19). Without a bucket, the database
// holds two cluster checkpoints and the journal since the older one. So a finished job is stored twice, and a waiting
// input five times: in the journal, and in the snapshot and the archive of each checkpoint.
//
// The newest checkpoint tells how well the cluster's data compresses. Anything newer counts at its full size.

import { limits } from "../../../protocol/limits.ts";
import type { ArchiveExtent } from "../archive/archive.ts";

export interface DatabaseContent {
  readonly journalBytes: number;
  /** The part of the journal after the newest checkpoint. */
  readonly freshBytes: number;
  /** The stored values that are in use. */
  readonly valueBytes: number;
  readonly stateBytes: number;
  readonly archive: ArchiveExtent;
  /** The newest checkpoint's compressed snapshot, and its archive's compressed size per byte of the file. */
  readonly newest: { readonly snapshotBytes: number; readonly archiveRatio: number } | undefined;
  readonly hasBucket: boolean;
}

export interface DatabaseBudget {
  /** The size of the tables once the checkpoints are up to date, without history and logs. */
  readonly plannedBytes: number;
  /** The part of `plannedBytes` that pruning the archive cannot free. */
  readonly committedBytes: number;
  /** The part of `committedBytes` that running the waiting work cannot free. */
  readonly outputBytes: number;
  /** How many times a waiting input is stored. */
  readonly copiesPerInput: number;
  /** The growth of the journal after which a checkpoint is due. */
  readonly spanBytes: number;
  /** The largest archive file that fits. There is no bound with a bucket, or before the first checkpoint. */
  readonly archiveFileBytesMax: number;
}

const checkpointsKept = 2;
/** The journal holds two spans. A shorter span leaves more space for the archive, but writes more checkpoints. */
const spanShare = { database: 1 / 12, bucket: 1 / 4 };
/** The compressed archive always gets this share, so that callers can still read their results. */
const archiveShareMin = 1 / 16;
/** Logs keep this share when finished jobs have taken the rest. */
export const logsShareMin = 1 / 40;

export function databaseBudget(content: DatabaseContent, bytesMax: number): DatabaseBudget {
  const { journalBytes, freshBytes, valueBytes, stateBytes, archive, newest } = content;
  const base = journalBytes + valueBytes;
  if (content.hasBucket) {
    const sizes = { plannedBytes: base, committedBytes: base, outputBytes: base };
    const spanBytes = bytesMax * spanShare.bucket;
    return { ...sizes, copiesPerInput: 1, spanBytes, archiveFileBytesMax: Infinity };
  }
  const { snapshotBytes = 0, archiveRatio = 1 } = newest ?? {};
  const jobRatio = Math.min(1, (archiveRatio * archive.usedBytes) / Math.max(1, archive.bytes));
  const inArchive = (bytes: number) => Math.min(bytes, bytes * jobRatio + freshBytes);
  // Most of a busy cluster's journal is about jobs that have already left the state.
  const added = Math.min(freshBytes, archive.unretiredBytes);
  const snapshot = Math.min(stateBytes, snapshotBytes + added);
  const withCheckpoints = (bytes: number) => Math.round(base + checkpointsKept * bytes);
  const spanBytes = bytesMax * spanShare.database;
  const shared = bytesMax * (limits.databaseTargetShare - logsShareMin) - valueBytes;
  const archiveBytes = Math.max(
    shared / checkpointsKept - spanBytes - snapshot,
    bytesMax * archiveShareMin,
  );
  return {
    plannedBytes: withCheckpoints(snapshot + inArchive(archive.bytes)),
    committedBytes: withCheckpoints(snapshot + inArchive(archive.unretiredBytes)),
    outputBytes: withCheckpoints(inArchive(Math.max(0, archive.unretiredBytes - stateBytes))),
    copiesPerInput: 1 + 2 * checkpointsKept,
    spanBytes,
    archiveFileBytesMax: newest ? archiveBytes / archiveRatio : Infinity,
  };
}
