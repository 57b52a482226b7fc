// Computes from the leader's settings when the last copy of deleted jobs expires. It reports a time only if that is
// guaranteed.

import { limits } from "../../../protocol/limits.ts";
import type { ErasureView } from "../../../protocol/routes/tenant-routes.ts";
import type { StoreFacts } from "../../storage/store/store.ts";

export interface CopyFacts {
  /** Why the history keeps batches for as long as it has room, if it does. */
  readonly historyBySize: "setting" | "snapshot" | undefined;
  /** Snapshots or cluster checkpoints are failing. */
  readonly isFailing: boolean;
  readonly hasCheckpoints: boolean;
  readonly store: Pick<StoreFacts, "locations" | "sharedUntil"> | undefined;
}

const dayMs = 86_400_000;

export function expiryOfCopies(
  facts: CopyFacts,
  deletedWall: number,
): Pick<ErasureView, "copiesExpireAt" | "copiesKept"> {
  const copiesKept = whyKept(facts);
  if (copiesKept !== undefined) return { copiesExpireAt: null, copiesKept };
  // Batches are pruned only up to a snapshot. Snapshots are a day apart, and it may take another day until one is
  // requested.
  const historyMs = limits.historyMs + 2 * dayMs;
  // A segment of logs spans a day.
  const onDiskMs = Math.max(historyMs, limits.logsMs + dayMs);
  // Two checkpoints refer to the history, and the newer one may be about to be replaced.
  const storedMs = facts.hasCheckpoints ? historyMs + 3 * limits.clusterCheckpointMs : 0;
  const trashMs = Math.max(0, ...(facts.store?.locations.map(({ graceMs }) => graceMs) ?? []));
  const ms = Math.max(onDiskMs, Math.max(storedMs, limits.payloadGraceMs) + trashMs);
  return { copiesExpireAt: new Date(deletedWall + ms).toISOString() };
}

function whyKept({ historyBySize, isFailing, store }: CopyFacts): string | undefined {
  if (historyBySize === "setting")
    return "With --history, the history keeps its copies until it is full, however long that takes.";
  if (historyBySize === "snapshot")
    return "A snapshot needs more than a quarter of the history's space, so the history keeps its copies until it is full.";
  if (isFailing)
    return "Snapshots or cluster checkpoints are failing, and no copy in the journal expires until that is fixed. See `skein status`.";
  if (store?.sharedUntil !== undefined)
    return "Another cluster uses the bucket, so nothing is deleted from it. See `skein status`.";
  const versioned = store?.locations.find(({ versioning }) => versioning !== undefined);
  if (versioned)
    return `${versioned.address} is versioned, so its lifecycle rules decide when the last copy expires.`;
  return undefined;
}
