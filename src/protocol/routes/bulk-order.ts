// Keeps a bulk retry from reordering the jobs of an ordered key (I21). A master applies this check to a single request. A
// client that runs a recovery applies it across all of its requests.

import type { BulkItem } from "./bulk-view.ts";

/** Returns refusals, by id, for the jobs that would overtake an older, skipped job with the same ordered key. */
export function behindOlder(
  oldestFirst: readonly BulkItem[],
  isSkipped: (job: BulkItem) => boolean,
): Map<string, BulkItem> {
  const oldestLeft = new Map<string, string>();
  const refusals = new Map<string, BulkItem>();
  for (const job of oldestFirst) {
    const { id, ok, heldKey, cancelled } = job;
    if (heldKey === undefined || cancelled) continue;
    const older = oldestLeft.get(heldKey);
    if (older === undefined) {
      if (isSkipped(job)) oldestLeft.set(heldKey, id);
    } else if (ok) {
      const message = `It must follow job ${older}, which has the same ordered key and is skipped. Recover or cancel that job first.`;
      refusals.set(id, { ...job, ok: false, code: "conflict", message });
    }
  }
  return refusals;
}

/**
 * Whether an item of a dry run cannot be retried yet. That includes a job that awaits an undo, although the undo may
 * succeed at any time.
 */
export function cannotRunNow({ ok, undos }: BulkItem): boolean {
  return !ok || undos !== undefined;
}
