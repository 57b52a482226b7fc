// The ledger in snapshots and digests, and the timers that are derived from it.

import { isPacked } from "../packing/scanned.ts";
import { pairs, type Loose } from "../plain.ts";
import type { State } from "../state.ts";
import { allSteps } from "../steps/steps.ts";
import type { LimitTimer } from "../timers.ts";
import { emit, type Turn } from "../turn.ts";
import { countBucket, idleAt } from "./buckets.ts";
import { rateOf, watchBucket } from "./holds.ts";
import { addStep } from "./lanes.ts";
import type { Bucket, Declared, Hold, Ledger } from "./ledger.ts";

function isUsed({ limits, buckets }: Ledger): boolean {
  return limits.size + buckets.size > 0;
}

export function encodeLedger(ledger: Ledger) {
  const { sum: _sum, items: _items, buckets, ...rest } = ledger;
  const stored = Array.from(buckets, ([id, { isWatched: _isWatched, ...kept }]) => [id, kept]);
  return isUsed(ledger) && { ledger: { ...rest, buckets: stored } };
}

/** Call this when the jobs have been loaded. */
export function restoreLedger(state: State, stored: unknown): void {
  const { ledger } = state;
  state.waiters.needsReview = true;
  if (stored === undefined) return;
  // The snapshot's hash was verified before.
  const { limits, buckets, holds, waitsBegun } = stored as Loose;
  ledger.waitsBegun = Number(waitsBegun);
  for (const [name, declared] of pairs<string, Declared>(limits)) ledger.limits.set(name, declared);
  for (const [id, one] of pairs<string, Bucket>(buckets)) {
    const spent = one.spent.map(([at, cost]): [number, number] => [at, cost]);
    ledger.buckets.set(id, { ...one, spent, isWatched: false });
    countBucket(ledger, id, one, 1);
  }
  for (const [key, all] of pairs<string, unknown>(holds)) {
    const copies = pairs<string, Hold>(all).map(([name, hold]) => [name, { ...hold }] as const);
    ledger.holds.set(key, new Map(copies));
  }
  for (const job of ledger.waitsBegun > 0 ? state.jobs.scan() : []) {
    if (isPacked(job) && job.phase !== "suspended" && job.startedWall === 0) continue;
    for (const { task, waits } of allSteps(job))
      for (const { limit } of waits) if (limit) addStep(state, { job, task }, limit);
  }
}

export function describeLedger(ledger: Ledger): unknown[] {
  const { limits, buckets, holds, waitsBegun, sum } = ledger;
  const declared = Array.from(limits.values(), ({ limit, source }) => {
    return [limit.name, limit.concurrency, limit.rate?.count, limit.rate?.perMs, source.time];
  });
  return isUsed(ledger) ? [[declared, buckets.size, holds.size, waitsBegun, sum]] : [];
}

/** An election needs this too, because its time may be earlier than a timer that this master fired in its last term. */
export function armLedger(state: State): void {
  const { ledger, waiters } = state;
  waiters.checkAt = Infinity;
  for (const [id, bucket] of ledger.buckets) {
    bucket.isWatched = false;
    watchBucket(state, id, bucket);
  }
  for (const waitQueue of waiters.waitQueues.values()) {
    waitQueue.timerAt = Infinity;
    waiters.dueWaitQueues.add(waitQueue);
  }
}

export function fireLimit(turn: Turn, { of, id, at }: LimitTimer): void {
  const { state, time } = turn;
  const { ledger, waiters } = state;
  const waitQueue = of === "waitQueue" && waiters.waitQueues.get(id);
  const bucket = of === "bucket" && ledger.buckets.get(id);
  if (of === "invitations" && at >= waiters.checkAt) waiters.checkAt = Infinity;
  if (waitQueue && at >= waitQueue.timerAt) {
    waitQueue.timerAt = Infinity;
    waiters.dueWaitQueues.add(waitQueue);
  }
  if (!bucket) return;
  bucket.isWatched = false;
  if (bucket.active > 0 || idleAt(rateOf(state, bucket), bucket) > time)
    watchBucket(state, id, bucket);
  else emit(turn, { kind: "bucketForgotten", v: 1, id });
}
