// Determines whether a user has decided a job's outcome. Only a forced retry of that job reverses such a decision (Q26).

import { endReasons } from "../../protocol/model.ts";
import { isCancelNote } from "../../protocol/model/steps.ts";
import type { ArchiveReads } from "../storage/archive/archive.ts";
import type { JobJson } from "../storage/archive/job-json.ts";
import type { Decision } from "./lineage.ts";
import { jobWithId } from "./load.ts";

/**
 * The decision that has kept the job from succeeding. A decision about a single task counts too, because a retry would
 * run that task.
 */
export async function decisionOn(
  archive: ArchiveReads,
  job: JobJson,
): Promise<Decision | undefined> {
  const { number, counts, cancelledAfterFailure } = job;
  const has = async ({ code }: { readonly code: number }) =>
    (await archive.endedInOrder(number, { codes: [code], workers: [], from: 0, limit: 1 })).total >
    0;
  if (counts.failed > 0 && (await has(endReasons.markedFailed))) return "marked as failed";
  if (!cancelledAfterFailure && !(counts.cancelled > 0 && (await has(endReasons.cancelled))))
    return undefined;
  if (await wasCancelledByParent(archive, job)) return undefined;
  return cancelledAfterFailure ? "cancelled after it had failed" : "cancelled";
}

/** A parent cancels its child when it gives up waiting, and expects its next attempt to continue that child. */
async function wasCancelledByParent(archive: ArchiveReads, { id, spec: { childOf } }: JobJson) {
  const parent = childOf && (await jobWithId(archive, childOf.job));
  const records = parent ? await archive.steps(parent.number, childOf.task, 0) : [];
  return records.some((record) => isCancelNote(record, id));
}

/** Such an outcome has no duration and comes from no worker. */
export async function hasMarkedSuccess(
  archive: ArchiveReads,
  { number, tasks, counts }: JobJson,
): Promise<boolean> {
  for (let from = 0; counts.succeeded > 0 && from < tasks;) {
    const count = Math.min(4_096, tasks - from);
    const { items, next } = await archive.results(number, { from, count, values: false });
    for (const { task, code, micros } of items) {
      if (code !== endReasons.succeeded.code || micros > 0) continue;
      if ((await archive.task(number, task)).outcome?.worker === "") return true;
    }
    from = next;
  }
  return false;
}
