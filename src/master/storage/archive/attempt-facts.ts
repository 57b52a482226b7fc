// The facts about attempts in the archive, and the cache's index, which is made from them.
//
// The index has one entry for each submitter and key. A computed result replaces the entry. A cache hit points it to the
// newer job, unless it was replaced meanwhile. An entry is deleted with the job that it points to.

import type { Effect } from "../../../core/effect.ts";
import type { AttemptFacts, CacheKey, CacheOrigin } from "../../../protocol/compute/facts.ts";
import type { AttemptUse } from "../../../protocol/compute/use-view.ts";

export type FactsRecorded = Extract<Effect, { kind: "facts" }>;

export interface FactReads {
  /** The facts of `count` tasks, or of one task by default. They are ordered by task, and then by attempt. */
  facts(job: number, task: number, count?: number): Promise<readonly AttemptFacts[]>;
  /** The entry with this key, or else the newest with the same input. */
  cached(by: string, key: CacheKey): Promise<CacheEntry | undefined>;
  /** What the attempts of these jobs have used. */
  use(jobs: readonly number[]): Promise<RecordedUse>;
}

export const latestUsesMax = 1_000;

export interface RecordedUse {
  /** Job by job, and newest first in each. */
  latest: AttemptUse[];
  largest: { job: number; task: number; peakBytes: number } | undefined;
  ranOutOfMemory: boolean;
}

export interface CacheEntry {
  readonly code: string;
  /** The task whose outcome is the result. */
  readonly job: number;
  readonly task: number;
  readonly origin: CacheOrigin;
  /** The files inside the result. */
  readonly payloads: readonly string[];
}

/** What the facts add to the archive's size. A key is in two tables. */
export function bytesOfFacts({ facts, payloads }: FactsRecorded): number {
  return 2 * JSON.stringify(facts).length + 67 * payloads.length;
}
