// Sums the counters that gateways send, and turns the sums into rates and percentiles.

import { callBucketsMs, callOutcomes, type CallOutcome } from "../../../protocol/services/calls.ts";
import type { ServiceLoad } from "../../../protocol/services/gateway-views.ts";

export type CallCounts = Pick<ServiceLoad, "outcomes" | "buckets" | "sumMs" | "busyMs">;

export const noCalls: CallCounts = { outcomes: {}, buckets: [], sumMs: 0, busyMs: 0 };

export interface CallRates {
  readonly perSecond: number;
  readonly failedPerSecond: number;
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
}

/** A client that disconnects does not count as a failure of the service. */
const failures = callOutcomes.filter((outcome) => outcome !== "ok" && outcome !== "gone");

export function plus(a: CallCounts, b: CallCounts): CallCounts {
  return combined(a, b, (x, y) => x + y);
}

/** Returns the counts since `before`. A counter that has decreased was reset, as happens when a service is removed. */
export function since(now: CallCounts, before: CallCounts): CallCounts {
  if (endedIn(now) < endedIn(before) || now.busyMs < before.busyMs) return now;
  return combined(now, before, (x, y) => Math.max(0, x - y));
}

function combined(a: CallCounts, b: CallCounts, by: (x: number, y: number) => number): CallCounts {
  const outcomes: CallCounts["outcomes"] = {};
  for (const one of callOutcomes) outcomes[one] = by(a.outcomes[one] ?? 0, b.outcomes[one] ?? 0);
  const buckets = Array.from({ length: callBucketsMs.length + 1 }, (_, at) =>
    by(a.buckets[at] ?? 0, b.buckets[at] ?? 0),
  );
  return { outcomes, buckets, sumMs: by(a.sumMs, b.sumMs), busyMs: by(a.busyMs, b.busyMs) };
}

export function endedIn({ outcomes }: CallCounts, which: readonly CallOutcome[] = callOutcomes) {
  return which.reduce((sum, outcome) => sum + (outcomes[outcome] ?? 0), 0);
}

export function ratesOf(counts: CallCounts, ms: number): CallRates {
  const perSecond = (count: number) => Math.round((count * 10_000) / ms) / 10;
  return {
    perSecond: perSecond(endedIn(counts)),
    failedPerSecond: perSecond(endedIn(counts, failures)),
    p50Ms: percentile(counts.buckets, 0.5),
    p99Ms: percentile(counts.buckets, 0.99),
  };
}

/** Interpolates within a bucket, as Prometheus does, so that both show the same figure. */
function percentile(buckets: readonly number[], share: number): number | null {
  let rank = share * buckets.reduce((sum, count) => sum + count, 0);
  if (rank === 0) return null;
  for (const [at, count] of buckets.entries()) {
    if (rank <= count) {
      const lower = callBucketsMs[at - 1] ?? 0;
      const upper = callBucketsMs[at] ?? lower;
      return Number((lower + ((upper - lower) * rank) / count).toPrecision(3));
    }
    rank -= count;
  }
  return null;
}
