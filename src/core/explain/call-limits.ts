// Says which limits a task or a step waits for.

import { lasting, shortId } from "../../text/format.ts";
import { chargesOfStart, usesOf } from "../call-limits/charges.ts";
import { isBlocked, roomAt } from "../call-limits/lanes.ts";
import { peekAwaitedCharges } from "../batching/charges.ts";
import { bucketId, taskKey, type Charge } from "../call-limits/ledger.ts";
import type { Job, State } from "../state.ts";
import { peekFirstReady } from "../columns.ts";

/** The charges that keep a ready task from starting. */
export function blockersOf(state: State, job: Job, task: number, time: number): Charge[] {
  if (!usesOf(state, job.spec) || state.waiters.invited.has(taskKey(job.number, -1))) return [];
  return (job.spec.batch ? peekAwaitedCharges : chargesOfStart)(state, job, task).filter((charge) =>
    isBlocked(state, charge, time),
  );
}

export function blockingLimitsOf(state: State, job: Job): string[] {
  return blockersOf(state, job, peekFirstReady(job.tasks), state.time).map(({ limit }) => limit);
}

export function stepLimitText(state: State, step: string, charges: readonly Charge[]): string {
  const blocker = charges.find((charge) => isBlocked(state, charge, state.time));
  const why = blocker ? ` ${blockerText(state, blocker, state.time)}` : "";
  const names = charges.map(({ limit }) => limit).join(", ");
  return `Its step ${JSON.stringify(step)} is waiting for limit ${names}.${why}`;
}

export function blockerText(state: State, charge: Charge, time: number): string {
  const { limit: name, per, key, cost } = charge;
  const whose = key === "" ? `jobs without a ${per}` : `${per} ${JSON.stringify(key)}`;
  const subject = per ? `Limit ${name} for ${whose}` : `Limit ${name}`;
  const { concurrency = Infinity, rate } = state.ledger.limits.get(name)?.limit ?? {};
  const bucket = state.ledger.buckets.get(bucketId(charge));
  if (bucket && bucket.pausedUntil > time)
    return `${subject} is paused for another ${lasting(bucket.pausedUntil - time)}, because job ${shortId(bucket.pausedBy)} asked to be retried later.`;
  if ((bucket?.active ?? 0) >= concurrency)
    return `${subject} has reached its concurrency of ${concurrency}.`;
  if (rate && roomAt(state, charge) > time)
    return `${subject} allows ${rate.count} per ${periodText(rate.perMs)}, and has no room yet for ${cost === 1 ? "another call" : `a cost of ${cost}`}.`;
  return `${subject} is serving other calls first.`;
}

function periodText(ms: number): string {
  return ms < 10_000 ? `${ms / 1_000} s` : lasting(ms);
}
