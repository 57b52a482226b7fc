// Splits a change of many jobs into requests that are each quick.

import type { BulkItem, BulkView } from "../protocol/routes/bulk-view.ts";

/** Sends one bulk request, with these fields added to its body. */
export type AskBulk = (fields: object) => Promise<BulkView>;

/** A request for this many takes a fraction of a second, so it fits well within `callTimeout`. */
export const jobsAtOnce = 1_000;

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

/** Changes the jobs with these ids, and combines the responses. */
export async function byIds(
  ask: AskBulk,
  ids: readonly string[],
  dryRun: boolean,
): Promise<BulkView> {
  const parts: BulkView[] = [];
  for (let first = 0; first < ids.length; first += jobsAtOnce)
    parts.push(await ask({ ids: ids.slice(first, first + jobsAtOnce), dryRun }));
  const sum = (field: "matched" | "done") => parts.reduce((all, part) => all + part[field], 0);
  const note = parts.flatMap((part) => part.note ?? []).join(" ");
  const items = parts.flatMap((part) => part.items);
  return { matched: sum("matched"), done: sum("done"), dryRun, ...(note && { note }), items };
}

/** Why a job was refused, and what to do about it. */
export function refusalText({ code, message = code, hint }: BulkItem): string {
  return [message, hint].filter(Boolean).join(" ");
}
