// Decides which workers a retry avoids, and for how long (S16).
//
// A broken worker fails instantly, so it is always free and would get every retry. A retry therefore waits for a worker
// that has not failed it, if there is one, for up to `retryElsewhereMs`.
//
// That alone would only postpone the damage, because a backlog takes the healthy workers longer than any fixed time. So
// a worker that fails one task after another is treated like an open circuit breaker. It gets one waiting retry at a
// time as a probe, at intervals that double, until it succeeds. A probe is an ordinary attempt and counts as one, so a
// task's last attempt is used for it only if no worker has succeeded for a whole interval.
//
// The wait ends when the other workers make no progress with these tasks. That takes only a minute if few tasks have
// failed, because their inputs are as likely to be at fault as the worker.

import type { WorkerNumber } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { policyOf } from "../apps/policy.ts";
import type { Job, State, Worker } from "../state.ts";
import { retryOf } from "./groups.ts";
import type { Streak, TaskRetry } from "./records.ts";
import { isFailing, progressTimeOf, runsSimilar } from "./streaks.ts";

export interface Avoided {
  readonly worker: WorkerNumber;
  /** The retry avoids the worker until this cluster time. Afterward it uses that worker if no other is free. */
  readonly until: number;
  /** Set if the retry would go there as a probe. */
  readonly streak?: Streak;
}

/** `eligible` are the workers that could run the task once they have room. The retry never avoids all of them. */
export function avoidedBy(
  state: State,
  job: Job,
  task: number,
  eligible: readonly Worker[],
): Avoided[] {
  const retry = retryOf(job, task);
  const unableOn = retry?.unableOn;
  if (!unableOn) return avoidedAmong(state, job, task, eligible);
  const others = eligible.filter(({ number }) => !unableOn.includes(number));
  if (others.length === 0) return [];
  const streaks = state.streaks.get(job.parentKey)?.byWorker;
  const end = loadWaitEnd(state, job, retry, others);
  // A worker without a streak has restarted or succeeded since, so it may have been repaired.
  const soon = limits.retryElsewhereMs + retry.readyTime;
  const unable = unableOn.map((worker) => ({ worker, until: streaks?.has(worker) ? end : soon }));
  return [...unable, ...avoidedAmong(state, job, task, others)];
}

/** The cluster time until which a task waits for the `others`, which have not reported a load error for it. */
export function loadWaitEnd(
  state: State,
  job: Job,
  { failedOn, readyTime }: TaskRetry,
  others: readonly Worker[],
): number {
  const isAble = (one: Worker) => failedOn.includes(one.number) || runsSimilar(state, job, one);
  if (others.some(isAble)) return Infinity;
  return Math.max(readyTime, progressTimeOf(state, job)) + limits.retryElsewhereMs;
}

/** Chooses among workers that can start the task, as far as is known. */
function avoidedAmong(
  state: State,
  job: Job,
  task: number,
  eligible: readonly Worker[],
): Avoided[] {
  const retry = retryOf(job, task);
  if (!retry || eligible.length < 2) return [];
  const { failedOn } = retry;
  const streaks = state.streaks.get(job.parentKey)?.byWorker;
  const failuresOn = ({ number }: Worker) => streaks?.get(number)?.failures ?? 0;
  const tried = [...failedOn, ...(job.deaths.get(task) ?? [])];
  const untried = eligible.filter(({ number }) => !tried.includes(number));
  // The comparison is relative, so that a few bad inputs do not make a healthy worker look like a broken one.
  const least = Math.min(...(untried.length > 0 ? untried : eligible).map(failuresOn));
  const isWorse = (worker: Worker) => failuresOn(worker) >= limits.failingStreak + 2 * least;
  if (untried.length === 0) {
    const worse = eligible.filter(isWorse).map(({ number }) => number);
    return (worse.length > 0 ? worse : failedOn.slice(-1)).map((worker) => ({ worker, until: 0 }));
  }
  const until = retry.readyTime + limits.retryElsewhereMs;
  return eligible
    .filter((worker) => failedOn.includes(worker.number) || isWorse(worker))
    .map(({ number: worker }) => {
      const streak = streaks?.get(worker);
      if (!streak || !isFailing(streak)) return { worker, until };
      if (streak.isProbeDue)
        return { worker, until: failedOn.includes(worker) ? until : 0, streak };
      const probe = Math.max(until, nextProbe(state, job, task, streak));
      const stalledSince = Math.max(retry.readyTime, progressTimeOf(state, job));
      const end = stalledSince + longestStall(state, job, streak, untried);
      return { worker, until: Math.min(probe, end), streak };
    });
}

/** How long a retry avoids a failing worker while no similar task succeeds. */
function longestStall(state: State, job: Job, streak: Streak, others: readonly Worker[]): number {
  if (streak.failures < limits.brokenStreak) return limits.failingWaitMs;
  return others.some((one) => runsSimilar(state, job, one)) ? Infinity : limits.brokenWaitMs;
}

function nextProbe(state: State, job: Job, task: number, { probes, probeTime }: Streak): number {
  const failures = job.tasks.run?.failures[task] ?? 0;
  const isLast = failures + 1 >= policyOf(state, job.spec).retry.attempts;
  if (isLast) return Math.max(probeTime, progressTimeOf(state, job)) + intervalAfter(probes);
  return probeTime + Math.min(intervalAfter(probes), limits.probeIntervalMaxMs);
}

/** The longest interval is more than a day, so that a backlog of tasks that take hours is still protected. */
function intervalAfter(probes: number): number {
  return limits.retryElsewhereMs * (1 << Math.min(probes, 12));
}
