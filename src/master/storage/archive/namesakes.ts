// Keeps a job marked as superseded when the later job with its unique name is deleted (I14). Queues often keep failures
// longer than successes, so a bulk retry would otherwise mistake an old failure for the latest job with that name.
//
// Only the nearest earlier job is marked. Its own row supersedes those before it, and passes the mark on in turn.

import { areSameWork } from "../../../core/flows/unique.ts";
import type { JobSettings } from "../../../core/state.ts";
import type { JobRow } from "./archive.ts";
import { decodeJob } from "./job-json.ts";

export interface Superseded {
  readonly kind: "superseded";
  readonly job: number;
  readonly by: string;
}

/** Yields the remaining jobs below this number that may have this unique name, newest first. */
type Candidates = (unique: string, below: number) => Iterable<JobRow>;

/** Call this after the rows have been removed. */
export function supersededBy(deleted: readonly JobRow[], candidates: Candidates): Superseded[] {
  const marks: Superseded[] = [];
  const seen = new Map<string, JobSettings[]>();
  for (const { number, id, json } of deleted.toSorted((a, b) => b.number - a.number)) {
    const { spec } = decodeJob(json);
    if (spec.unique === undefined) continue;
    const later = seen.get(spec.unique) ?? [];
    if (later.some((other) => areSameWork(spec, other))) continue;
    seen.set(spec.unique, [...later, spec]);
    for (const earlier of candidates(spec.unique, number)) {
      if (!areSameWork(spec, decodeJob(earlier.json).spec)) continue;
      // An unfinished job has outlasted its successor, so it is the latest again.
      if (earlier.state !== null) marks.push({ kind: "superseded", job: earlier.number, by: id });
      break;
    }
  }
  return marks;
}
