// Counts each worker's consecutive failures of similar tasks (S16). Only `apply` may change them.

import type { WorkerNumber } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { endReason, endReasons, isFailedBuild } from "../../protocol/model.ts";
import { workerOf } from "../columns.ts";
import { jobNumbered } from "../invariants.ts";
import { movesLoadErrors } from "../masters/old-rules.ts";
import { pairs, type Loose } from "../plain.ts";
import type { Job, State, Worker } from "../state.ts";
import { retryOf } from "./groups.ts";
import type { Streak, Streaks, WorkerProbed } from "./records.ts";

/** Streaks are kept for this many kinds of tasks. Those of the kind that failed longest ago are dropped first. */
const kindsMax = 256;

/** Whether another worker might do better. Failed builds have their own rules (S13). */
export function blamesWorker(code: number): boolean {
  const { retry, charged } = endReason(code);
  return retry && charged && !isFailedBuild(code);
}

/** Whether load-errors.ts applies to an attempt that ended with this code. Gangs and services have their own rules. */
export function isMovableLoadError(state: State, job: Job, code: number): boolean {
  if (code !== endReasons.load.code || job.gang || job.spec.serves) return false;
  return movesLoadErrors(state);
}

/** Whether the job's outcomes can change a streak. */
export function affectsStreaks({ streaks }: State, job: Job): boolean {
  return job.retries !== undefined || (streaks.size > 0 && streaks.has(job.parentKey));
}

/** Called before the task's current attempt ends it. */
export function noteOutcome(state: State, job: Job, task: number, code: number): void {
  const worker = workerOf(job.tasks, task);
  if (endReason(code).state === "succeeded") endStreak(state, job, worker);
  else if (retryOf(job, task) && blamesWorker(code)) extendStreak(state, job, task, worker);
}

export function extendStreak(state: State, job: Job, task: number, worker: WorkerNumber): void {
  const { byWorker } = renewedStreaks(state, job.parentKey);
  const none: Streak = { failures: 0, recentTasks: [], probes: 0, probeTime: 0, isProbeDue: false };
  const streak = byWorker.get(worker) ?? none;
  byWorker.set(worker, streak);
  const name = `${job.number}/${task}`;
  if (streak.recentTasks.includes(name)) return;
  streak.failures++;
  streak.recentTasks = [...streak.recentTasks, name].slice(-limits.brokenStreak);
}

function renewedStreaks({ streaks, time }: State, key: string): Streaks {
  const own = streaks.get(key) ?? { byWorker: new Map(), progressTime: time };
  streaks.delete(key);
  streaks.set(key, own);
  const [oldest = key] = streaks.keys();
  if (streaks.size > kindsMax) streaks.delete(oldest);
  return own;
}

export function endStreak({ streaks, time }: State, job: Job, worker: WorkerNumber): void {
  const own = streaks.get(job.parentKey);
  if (!own) return;
  own.progressTime = time;
  // After an outage of something that all workers need, the first to succeed must not be left with the whole backlog.
  if (isFailing(own.byWorker.get(worker)))
    for (const other of own.byWorker.values()) other.isProbeDue = true;
  own.byWorker.delete(worker);
  if (own.byWorker.size === 0) streaks.delete(job.parentKey);
}

export function isFailing(streak: Streak | undefined): boolean {
  return streak !== undefined && streak.failures >= limits.failingStreak;
}

export function progressTimeOf({ streaks }: State, { parentKey }: Job): number {
  return streaks.get(parentKey)?.progressTime ?? 0;
}

export function runsSimilar({ jobs }: State, { parentKey }: Job, { active }: Worker): boolean {
  for (const number of active.keys()) if (jobs.get(number)?.parentKey === parentKey) return true;
  return false;
}

/** A worker that restarts or loads another version may have been repaired. */
export function dropStreaks({ streaks }: State, worker: WorkerNumber): void {
  for (const [key, { byWorker }] of streaks) {
    if (byWorker.delete(worker) && byWorker.size === 0) streaks.delete(key);
  }
}

export function applyWorkerProbed(state: State, { job, worker }: WorkerProbed): void {
  const streak = state.streaks.get(jobNumbered(state, job).parentKey)?.byWorker.get(worker);
  if (!streak) return;
  if (!streak.isProbeDue) streak.probes++;
  streak.probeTime = state.time;
  streak.isProbeDue = false;
}

export function decodeStreaks({ byWorker, progressTime }: Loose): Streaks {
  const copies = pairs<number, Streak>(byWorker).map(
    ([worker, one]) => [worker, { ...one }] as const,
  );
  return { byWorker: new Map(copies), progressTime: Number(progressTime) };
}

/** For the digest. */
export function describeStreaks({ byWorker, progressTime }: Streaks): unknown[] {
  return [progressTime, ...byWorker];
}
