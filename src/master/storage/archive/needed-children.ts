// Decides which ended jobs must be retained because the retry of a parent may need them (Q14). A parent's `invoked`
// records name its children, and a retry has copies of those records. A child is therefore retained as long as its parent
// or a retry of its parent is.

import type { JobRow } from "./archive.ts";
import { decodeJob } from "./job-json.ts";

export interface ChildLookups {
  row(ref: number | string): JobRow | undefined;
  /** The jobs that have an `invoked` record with this id, and no value for that step. */
  invokers(child: string): readonly number[];
}

export function isNeededChild(lookups: ChildLookups, job: number, by?: number): boolean {
  const mayBeRetried = (number: number) => {
    if (by !== undefined && number !== by) return false;
    const parent = lookups.row(number);
    return parent !== undefined && parent.state !== "succeeded";
  };
  // A record names the first child, whose retries have the rest of the results. They all have the label `flow`.
  for (let row = lookups.row(job); row && "flow" in row.labels;) {
    if (lookups.invokers(row.id).some(mayBeRetried)) return true;
    const { retryOf } = decodeJob(row.json);
    row = retryOf ? lookups.row(retryOf) : undefined;
  }
  return false;
}
