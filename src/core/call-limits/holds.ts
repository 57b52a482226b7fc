// Applies the entries of the ledger. A hold belongs to an attempt and ends with it at the latest, so none can leak (S19).

import { countStoredField } from "../footprint.ts";
import { isSameLimit } from "../../protocol/model/call-limits.ts";
import { jobNumbered, present, unreachable } from "../invariants.ts";
import type { State } from "../state.ts";
import { addTimer } from "../timers.ts";
import { countBucket, createBucket, idleAt, pace, refund, spend } from "./buckets.ts";
import { bucketChanged } from "./lanes.ts";
import { bucketId, taskKey } from "./ledger.ts";
import type { Bucket, Charge, Hold, HoldChanged } from "./ledger.ts";
import type { InputFieldsRead, LimitEntry, LimitsTaken } from "./ledger.ts";

export function applyLimitEntry(state: State, entry: LimitEntry): void {
  const { ledger, waiters } = state;
  switch (entry.kind) {
    case "limitDeclared": {
      const { limit, source, offers, forgets } = entry;
      const known = ledger.limits.get(limit.name);
      if (known && !isSameLimit(known.limit, limit))
        for (const waitQueue of waiters.waitQueues.values()) waiters.dueWaitQueues.add(waitQueue);
      ledger.limits.delete(forgets);
      return void ledger.limits.set(limit.name, { limit, source, ...(offers && { offers }) });
    }
    case "limitsTaken":
      return take(state, entry);
    case "holdChanged":
      return changeHold(state, entry);
    case "limitPaused":
      return change(state, entry, (bucket) => {
        [bucket.pausedUntil, bucket.pausedBy] = [entry.until, entry.by];
      });
    case "bucketForgotten":
      countBucket(ledger, entry.id, present(ledger.buckets.get(entry.id), "a bucket"), -1);
      return void ledger.buckets.delete(entry.id);
    case "inputFieldsRead":
      return keepFields(state, entry);
    default:
      return unreachable(entry);
  }
}

function keepFields(state: State, { job, fields }: InputFieldsRead): void {
  const known = (jobNumbered(state, job).storedFields ??= {});
  for (const { hash, name, json } of fields) {
    const key = `${hash} ${name}`;
    if (!(key in known)) countStoredField(state, key, json, 1);
    known[key] = json;
  }
}

function take(state: State, { job, task, name, charges }: LimitsTaken): void {
  const holds = state.ledger.holds.get(taskKey(job, task)) ?? new Map<string, Hold>();
  state.ledger.holds.set(taskKey(job, task), holds.set(name, { charges, sentAt: -1 }));
  for (const charge of charges) {
    change(state, charge, (bucket) => {
      const rate = rateOf(state, charge);
      bucket.active++;
      bucket.unsent += charge.cost;
      if (rate) pace(bucket, rate, state.time, charge.cost);
    });
  }
}

function changeHold(state: State, { job, task, name, change: how }: HoldChanged): void {
  const holds = present(state.ledger.holds.get(taskKey(job, task)), "the holds of an attempt");
  const hold = present(holds.get(name), "a hold");
  if (typeof how === "object") return correct(state, hold, how);
  settle(state, hold, how === "release");
  if (how === "release") holds.delete(name);
  if (holds.size === 0) state.ledger.holds.delete(taskKey(job, task));
}

/** Called when an attempt is over. If its task has already ended, that is only when its worker reports so (K6). */
export function releaseHolds(state: State, job: number, task: number): void {
  const holds = state.ledger.holds.get(taskKey(job, task));
  if (!holds) return;
  state.ledger.holds.delete(taskKey(job, task));
  for (const hold of holds.values()) settle(state, hold, true);
}

function settle(state: State, hold: Hold, isOver: boolean): void {
  const isUnsent = hold.sentAt < 0;
  if (isUnsent) hold.sentAt = state.time;
  for (const charge of hold.charges) {
    change(state, charge, (bucket) => {
      const rate = rateOf(state, charge);
      if (isOver) bucket.active--;
      if (isUnsent) bucket.unsent -= charge.cost;
      if (isUnsent && rate) spend(bucket, rate, state.time, charge.cost);
    });
  }
}

/**
 * Corrects a charge's cost. An increase counts from now, because the provider may have charged it only at the end of the
 * call.
 */
function correct(state: State, hold: Hold, { limit, cost }: Pick<Charge, "limit" | "cost">): void {
  const at = hold.charges.findIndex((one) => one.limit === limit);
  const charge = present(hold.charges[at], "the charge to correct");
  const [more, rate] = [cost - charge.cost, rateOf(state, charge)];
  hold.charges = hold.charges.with(at, { ...charge, cost });
  change(state, charge, (bucket) => {
    if (rate) pace(bucket, rate, state.time, more);
    if (hold.sentAt < 0) bucket.unsent += more;
    else if (rate && more > 0) spend(bucket, rate, state.time, more);
    else if (rate) refund(bucket, rate, hold.sentAt, -more);
  });
}

export function rateOf({ ledger }: State, { limit }: Pick<Charge, "limit">) {
  return ledger.limits.get(limit)?.limit.rate;
}

function change(state: State, of: Pick<Charge, "limit" | "key">, act: (bucket: Bucket) => void) {
  const { ledger } = state;
  const id = bucketId(of);
  const known = ledger.buckets.get(id);
  if (known) countBucket(ledger, id, known, -1);
  const bucket = known ?? createBucket(of.limit);
  act(bucket);
  bucketChanged(state, id);
  if (bucket.active === 0 && idleAt(rateOf(state, of), bucket) <= state.time)
    return void ledger.buckets.delete(id);
  ledger.buckets.set(id, bucket);
  countBucket(ledger, id, bucket, 1);
  watchBucket(state, id, bucket);
}

export function watchBucket(state: State, id: string, bucket: Bucket): void {
  if (bucket.active > 0 || bucket.isWatched) return;
  bucket.isWatched = true;
  const at = idleAt(rateOf(state, bucket), bucket);
  addTimer(state.timers, { at, kind: "limit", of: "bucket", id });
}
