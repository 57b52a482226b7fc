// Tracks the steps that wait for limits. It applies their `limit` records, and helps decide whether a waiting attempt
// should stay in its process or be suspended.

import { limits } from "../../protocol/limits.ts";
import type { Job, State } from "../state.ts";
import { addStep, allowedAt } from "./lanes.ts";
import { bucketId, taskKey, type LimitWait } from "./ledger.ts";

/** Subtracted from the ticket of a step that has missed its turn, which puts it before all others. */
const headStart = 2 ** 48;

/** Called when a `limit` record is applied. */
export function beginLimitWait(state: State, job: Job, task: number, value: string): LimitWait {
  // The cast is safe, because asks.ts wrote the value.
  const { charges, isBack } = JSON.parse(value) as Pick<LimitWait, "charges"> & { isBack?: true };
  const wait = { ticket: ++state.ledger.waitsBegun - (isBack ? headStart : 0), charges };
  addStep(state, { job, task }, wait);
  return wait;
}

/** Whether each charge either fits within `limitLingerMs`, or only waits for a running call to end. */
export function mayBeServedSoon(state: State, { charges }: LimitWait): boolean {
  return charges.every((charge) => {
    const at = allowedAt(state, charge);
    return at === Infinity || at - state.time < limits.limitLingerMs;
  });
}

/** Whether so few steps are waiting that this one should keep its permit, even if other jobs need it. */
export function isNearFront({ waiters }: State, { ticket, charges }: LimitWait): boolean {
  const isShort = (limit: string) =>
    (waiters.stepCounts.get(limit) ?? 0) <= limits.limitLingerersMax;
  return ticket < 0 || charges.every(({ limit }) => isShort(limit));
}

/** Whether any call waits for a concurrency that one of the job's attempts holds. */
export function isHoldAwaited({ ledger, waiters }: State, job: Job): boolean {
  if (waiters.waitQueues.size === 0) return false;
  // A large job is not worth a search.
  if (job.tasks.count > 1) return ledger.holds.size > 0;
  const holds = ledger.holds.get(taskKey(job.number, 0))?.values() ?? [];
  return [...holds].some(({ charges }) =>
    charges.some((one) => waiters.waitQueues.get(bucketId(one))?.size),
  );
}
