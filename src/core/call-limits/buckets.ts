// The arithmetic of a bucket (S19). A rate is a sliding window, so no period ever has more than its count. Calls are also
// paced, up to a tenth of the count ahead, so that one burst cannot make everybody else wait for an entire period.

import type { LimitDeclaration } from "../../protocol/model/call-limits.ts";
import { sumOfText } from "../sums.ts";
import type { Bucket, Ledger } from "./ledger.ts";

type Rate = NonNullable<LimitDeclaration["rate"]>;

/** The capacity that is reserved for other calls. */
export interface Reserved {
  readonly reservedCalls: number;
  readonly reservedCost: number;
}

export const unreserved: Reserved = { reservedCalls: 0, reservedCost: 0 };

export function createBucket(limit: string): Bucket {
  // oxfmt-ignore
  return {
    limit, active: 0, unsent: 0, spent: [], ahead: 0, aheadAt: 0, pausedUntil: 0, pausedBy: "", isWatched: false,
  };
}

/** The first time at which the call is within the limit. It is Infinity if another call must end or be sent first. */
export function fitsAt(
  { concurrency = Infinity, rate }: LimitDeclaration,
  bucket: Bucket,
  cost: number,
  { reservedCalls, reservedCost }: Reserved,
): number {
  if (bucket.active + reservedCalls >= concurrency) return Infinity;
  let at = bucket.pausedUntil;
  if (!rate) return at;
  let excess = bucket.unsent + reservedCost + cost - rate.count;
  for (const [, spent] of bucket.spent) excess += spent;
  for (const [since, spent] of bucket.spent) {
    if (excess <= 0) break;
    excess -= spent;
    at = Math.max(at, expiryOf(rate, since));
  }
  return excess > 0 ? Infinity : at;
}

/** The first time at which the pace allows another call. Its own cost delays only the calls after it. */
export function pacedAt({ rate }: LimitDeclaration, bucket: Bucket, others: Reserved): number {
  if (!rate) return 0;
  const allowed = rate.count * 100 - others.reservedCost * 1_000;
  if (allowed < 0) return Infinity;
  if (bucket.ahead <= allowed) return 0;
  return bucket.aheadAt + Math.ceil(((bucket.ahead - allowed) * rate.perMs) / (rate.count * 1_000));
}

/** A negative cost is a refund. */
export function pace(bucket: Bucket, { count, perMs }: Rate, time: number, cost: number): void {
  const caughtUp = Math.floor(((time - bucket.aheadAt) * count * 1_000) / perMs);
  const ahead = Math.max(0, bucket.ahead - caughtUp) + cost * 1_000;
  bucket.ahead = Math.max(0, Math.min(ahead, count * 1_000));
  bucket.aheadAt = time;
}

/** Counts a cost for one period from `time`. */
export function spend({ spent }: Bucket, rate: Rate, time: number, cost: number): void {
  while (spent[0] && expiryOf(rate, spent[0][0]) <= time) spent.shift();
  if (cost === 0) return;
  const span = Math.ceil(rate.perMs / 100);
  const [at, last] = [Math.ceil(time / span) * span, spent.at(-1)];
  if (last && last[0] >= at) last[1] += cost;
  else spent.push([at, cost]);
}

/** Takes back some of what was spent at `time`, unless that has expired. */
export function refund({ spent }: Bucket, rate: Rate, time: number, cost: number): void {
  const own = spent.find(([at]) => at >= time);
  if (own && own[0] - time < Math.ceil(rate.perMs / 100)) own[1] = Math.max(0, own[1] - cost);
}

/** The cost that counts against the rate at `time`. */
export function usedAt({ unsent, spent }: Bucket, rate: Rate, time: number): number {
  return spent.reduce((sum, [at, cost]) => sum + (expiryOf(rate, at) > time ? cost : 0), unsent);
}

/** The time from which a bucket without calls is equivalent to a new bucket. */
export function idleAt(rate: Rate | undefined, { spent, pausedUntil }: Bucket): number {
  const last = spent.at(-1);
  return Math.max(pausedUntil, rate && last ? expiryOf(rate, last[0]) : 0);
}

/** Cluster time is rounded down, which the extra millisecond covers. */
function expiryOf({ perMs }: Rate, at: number): number {
  return at + perMs + 1;
}

/** Adds a bucket to the ledger's totals, or removes it. */
export function countBucket(ledger: Ledger, id: string, bucket: Bucket, sign: 1 | -1): void {
  ledger.sum = (ledger.sum + sign * hashOfBucket(id, bucket)) | 0;
  ledger.items += sign * (bucket.active + bucket.spent.length);
}

function hashOfBucket(id: string, bucket: Bucket): number {
  const { active, unsent, spent, ahead, pausedUntil } = bucket;
  let hash = sumOfText(id);
  for (const number of [active, unsent, spent.length, spent.at(-1)?.[1] ?? 0, ahead, pausedUntil])
    hash = Math.imul(hash ^ (hash >>> 15) ^ number, 0x2c1b3c6d);
  return hash;
}
