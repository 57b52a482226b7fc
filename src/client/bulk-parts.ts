// Splits a change of all jobs that match a filter into requests that are each quick.

import type { BulkItem, BulkView } from "../protocol/routes/bulk-view.ts";

/** Sends one bulk request, with these fields added to its body. */
export type AskBulk = (fields: object) => Promise<BulkView>;

/** A request for this many takes a fraction of a second, so it fits well within `callTimeout`. */
export const jobsAtOnce = 200;

export async function inParts(ask: AskBulk) {
  // The dry run finds the newest job, so that no later request takes a job that was created after it.
  const plan = await ask({ dryRun: true, limit: 1 });
  const items: BulkItem[] = [];
  let done = 0;
  for (let { upTo, after } = plan; upTo;) {
    const part = await ask({ upTo, after, limit: jobsAtOnce });
    items.push(...part.items);
    done += part.done;
    ({ next: upTo, after } = part);
  }
  return { items, done, note: plan.note };
}
