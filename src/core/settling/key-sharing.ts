// Keeps the holder of a key apart from the jobs that use the same key without `hold`, as during a deploy (F14).
//
// Such plain jobs have no position in the key's wait queue, so the holder waits for their attempts but never for their end.
// That could deadlock: a plain job may be suspended until a child ends that is younger than the holder.

import type { JobNumber } from "../../protocol/ids.ts";
import type { Job, KeyUse, ScannedJob, State } from "../state.ts";
import { sumKey } from "../sums.ts";

/** How many more attempts of this job its key allows. */
export function roomUnderKey(state: State, job: ScannedJob, use: KeyUse): number {
  // An ordered key limits jobs instead of attempts, so that a parent and its child can both run under it.
  if (job.spec.concurrency?.hold)
    return use.isExclusive || use.active === 0 ? Number.MAX_SAFE_INTEGER : 0;
  return holderAhead(state, job) > 0 ? 0 : Math.max(0, use.limit - use.active);
}

/** Returns the holder that a plain job must wait for: one that is older, or has started. */
export function holderAheadOf(state: State, job: ScannedJob): Job | undefined {
  const holder = holderAhead(state, job);
  return holder === 0 ? undefined : state.jobs.get(holder);
}

function holderAhead(state: State, { spec, number }: ScannedJob): JobNumber {
  if (state.orderedKeys.size === 0 || !spec.concurrency || spec.concurrency.hold) return 0;
  const { key } = spec.concurrency;
  const holder = state.orderedKeys.get(key)?.holder ?? 0;
  return holder < number || state.concurrency.get(key)?.isExclusive ? holder : 0;
}

export function endExclusiveUse(state: State, key: string): void {
  const use = state.concurrency.get(key);
  if (!use?.isExclusive) return;
  sumKey(state, key, use, -1);
  delete use.isExclusive;
  sumKey(state, key, use, 1);
}
