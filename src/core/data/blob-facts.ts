// What the leader knows about blobs and the journal does not (B4). A decision may use these facts. `apply`
// never does, because a standby does not have them.

import type { PayloadHash, WorkerNumber } from "../../protocol/ids.ts";

export interface BlobFacts {
  /** The workers that have a complete copy. */
  holders(hash: PayloadHash): Iterable<WorkerNumber>;
  /** The size in bytes, or 0 if it is unknown. */
  size(hash: PayloadHash): number;
  /** How long no copy has been reachable. It is 0 if one is, and while the leader cannot tell (B5). */
  awayMs(hash: PayloadHash): number;
  /** Whether a job, a name, an unrecorded result or a recent upload needs the blob (B6). */
  isNeeded?(hash: PayloadHash): boolean;
  /** Whether a draining worker may have blobs that still need a copy elsewhere (B11). */
  handsOver?(worker: WorkerNumber): boolean;
  /** Whether a draining or absent worker may have the last copy of a needed blob. Returns true if that is unknown. */
  holdsLast?(worker: WorkerNumber): boolean;
  /** The workers whose recorded holder status is out of date, each with its actual status (B14). */
  holdingsToNote?(): Iterable<readonly [worker: WorkerNumber, holds: boolean]>;
}

export const noBlobs: BlobFacts = { holders: () => [], size: () => 0, awayMs: () => 0 };
