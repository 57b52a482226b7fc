// The note of a bulk retry that both a master and a recovery's client may write.

import { plural } from "../text.ts";

export function leftToAncestors(jobs: number): string | undefined {
  if (jobs === 0) return undefined;
  return `Skipped ${plural(jobs, "child", "children")}, because a job is left to the retry of an ancestor that is also selected.`;
}
