// Keeps a bulk retry from reordering the jobs of an ordered key (I21). A master applies this to one request, and the
// client of a recovery to all its requests.

import type { BulkItem } from "./bulk-view.ts";

/** Returns refusals, by id, for the jobs that would get ahead of an older one with their ordered key. */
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

/** For an item of a dry run. One that needs an undo counts, although that undo may succeed at any moment. */
export function cannotRunNow({ ok, undos }: BulkItem): boolean {
  return !ok || undos !== undefined;
}
