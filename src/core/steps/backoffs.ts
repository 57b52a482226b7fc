// Decides when a task continues after one of its steps has failed (Q23). The slot counts the step's tries from its
// records, and the state keeps nothing about the step's policy.
//
// If the function has anything else to wait for, the slot records the backoff as a wait of that step. The attempt still
// fails, so that the task is reported as retrying, but the end of any wait then cuts the task's own backoff short.

import { limits } from "../../protocol/limits.ts";
import { endReasons, taskState, type Backoff, type Some } from "../../protocol/model.ts";
import { backoffWith } from "../../protocol/model/backoff.ts";
import type { BackoffAsk } from "../../protocol/model/steps.ts";
import { policyOf } from "../apps/policy.ts";
import { attemptOf, sinceOf, stateOf } from "../columns.ts";
import type { CheckedItem } from "../data/absent.ts";
import { isHeld } from "../flows/held.ts";
import { backoff } from "../retries/backoff.ts";
import type { Job, State } from "../state.ts";
import { stepsOf, type OpenWait } from "./steps.ts";

export function stepBackoffsOf(job: Job, task: number): OpenWait[] {
  return stepsOf(job, task)?.waits.filter(({ type }) => type === "backoff") ?? [];
}

/**
 * Whether the task's backoff is that of a step, so that the end of any wait wakes the task. Such a backoff is
 * recognized by its deadline, which `backoffEnd` never gives to any other backoff.
 */
export function isInStepBackoff(job: Job, task: number): boolean {
  if (stateOf(job.tasks, task) !== taskState.backoff || isHeld(job, task)) return false;
  return stepBackoffsOf(job, task).some(({ time }) => time === sinceOf(job, task));
}

/**
 * The end of the backoff that follows this attempt. It is `until`, moved later if it would equal the deadline of a
 * step's backoff. A task without a backoff does not get one.
 */
export function backoffEnd(
  { time: now }: { readonly time: number },
  job: Job,
  { task, awaitsSteps }: CheckedItem,
  until: number,
): number {
  if (until <= now || awaitsSteps || !job.steps) return until;
  const taken = new Set(stepBackoffsOf(job, task).map(({ time }) => time));
  let end = until;
  while (taken.has(end)) end++;
  return end;
}

/** The delay after this many failures of the task's current attempt, with `given` in place of the task's own fields. */
export function backoffMs(
  state: State,
  { job, task }: { readonly job: Job; readonly task: number },
  failures: number,
  given?: Some<Backoff>,
): number {
  const { retry } = policyOf(state, job.spec);
  const policy = given ? backoffWith(retry, given) : retry;
  return backoff(job, task, attemptOf(job.tasks, task), failures, policy);
}

/** A `ctx.retryAfter` without a readable time backs off by the number of deferrals, as it does outside a step. */
export function stepBackoffMs(state: State, job: Job, task: number, ask: BackoffAsk): number {
  const failures = ask.tries ?? (job.laterRetries?.get(task)?.count ?? 0) + 1;
  const ms = ask.ms ?? backoffMs(state, { job, task }, failures, ask.backoff);
  return Math.min(ms, limits.stepWaitMaxMs);
}

/** Returns the current attempt as it must be judged. `said` is the `stepRetry` of its error. */
export function heedStepRetry(
  { state, time }: { readonly state: State; readonly time: number },
  job: Job,
  item: CheckedItem,
  said: unknown,
): CheckedItem {
  const { code, task } = item;
  const steps = stepsOf(job, task);
  const isError = code === endReasons.error.code;
  if (job.gang || !steps || !(isError || code === endReasons.retryLater.code)) return item;
  const { tries, backoff: given, taskTries, seen, isDeferral } = membersOf(said);
  if (typeof seen === "number") {
    // As with a suspension, a wait may have ended without the attempt having seen it (Q5).
    const ends = steps.lastEnd > seen ? [] : stepBackoffsOf(job, task).map((wait) => wait.time);
    const afterMs = ends.length === 0 ? 0 : Math.max(0, Math.min(...ends) - time);
    return { ...item, afterMs, awaitsSteps: true, ...(!isDeferral && { hasTriesLeft: true }) };
  }
  if (!isError) return item;
  const ownMs = backoffMs(state, { job, task }, countOf(tries) || 1, backoffOf(given));
  const failures = countOf(taskTries);
  const taskMs = failures ? backoffMs(state, { job, task }, failures, {}) : 0;
  return { ...item, afterMs: item.afterMs ?? Math.max(ownMs, taskMs), hasTriesLeft: true };
}

function backoffOf(said: unknown): Some<Backoff> {
  const { backoffMs, backoffMaxMs, backoffListMs: list } = membersOf(said);
  const delays = Array.isArray(list) ? list.slice(0, limits.backoffListMax) : [];
  return {
    backoffMs: countOf(backoffMs),
    backoffMaxMs: countOf(backoffMaxMs),
    backoffListMs: delays.length > 0 ? delays.map((ms) => countOf(ms) ?? 0) : undefined,
  };
}

/** A task can write its own report, so nothing in it is trusted. Spreading anything is safe. */
function membersOf(said: unknown): Record<string, unknown> {
  return { ...(said as object) };
}

function countOf(said: unknown): number | undefined {
  return typeof said === "number" && said >= 0 && said <= 1e12 ? Math.ceil(said) : undefined;
}
