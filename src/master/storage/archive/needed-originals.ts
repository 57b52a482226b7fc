// Decides which retried jobs must outlast their retention because they may hold claims on steps with `once` (Q26).
//
// A retry that resumes has copies of its original's records, and one that starts over by id releases their claims. One
// that starts over in bulk does neither. Any step may get `once` in a later deploy, so its earlier runs must stay.
//
// A missing original leaves no trace of its successes. So a step that succeeded before it had `once` runs again if that
// run had expired before the restart, or if a full archive removes it between two retries.

import { decodeJob, type JobJson } from "./job-json.ts";
import type { ChildLookups } from "./needed-children.ts";

type RowOf = ChildLookups["row"];

/** A retry that ended before `dueBefore` is about to be removed, and no original may outlive its retry. */
export function isNeededOriginal(rowOf: RowOf, job: number, dueBefore = 0): boolean {
  const latest = latestRetryOf(rowOf, job);
  if (!latest || latest.state === "succeeded") return false;
  if ((rowOf(latest.number)?.ended ?? Infinity) < dueBefore) return false;
  for (let run: JobJson | undefined = latest; run; run = jobOf(rowOf, run.retryOf)) {
    const { code, origin, releases } = run.spec;
    if (code.kind !== "command" && !origin && releases?.steps) return true;
  }
  return false;
}

function latestRetryOf(rowOf: RowOf, job: number): JobJson | undefined {
  let latest: JobJson | undefined;
  for (let run = jobOf(rowOf, job); run && run.state !== "succeeded"; run = latest) {
    const next = jobOf(rowOf, run.retriedBy ?? run.replacedBy);
    // A child's `replacedBy` may name a run of its parent.
    if (next?.retryOf !== run.id) break;
    latest = next;
  }
  return latest;
}

function jobOf(rowOf: RowOf, ref: number | string | null | undefined): JobJson | undefined {
  const row = ref ? rowOf(ref) : undefined;
  return row && decodeJob(row.json);
}
