// Delays and long backoffs end by cluster time or by the wall clock, whichever comes first (T1). Cluster time
// leaves out outages and suspends, so the wall clock may come first. This file says when a wait ends by the wall
// clock. The leader decides in timeouts.ts whether it believes that clock.

import { limits } from "../protocol/limits.ts";
import { hasWallWaits } from "./masters/old-rules.ts";
import type { Job, ScannedJob, State } from "./state.ts";
import { addTimer } from "./timers.ts";

/**
 * Called before the state advances to a batch. A clock that has been set back may be set forward again, and the waits
 * that began in between would seem to have lasted that much longer. So those waits use only cluster time.
 */
export function noteWall(state: State, { time, wall }: { time: number; wall: number }): void {
  const passed = Math.max(0, time - state.time);
  const behind = state.wall + passed - wall;
  // The two clocks may drift apart by a little.
  if (behind <= limits.clockSkewMs + passed / 1_000 || !hasWallWaits(state)) return;
  state.wallDoubtedUntil = time + limits.clockDoubtedMs;
}

export function isWallUntrusted(state: State): boolean {
  return state.wallDoubtedUntil > state.time;
}

/** The wall-clock time at which the job's delay ends, if the delay also uses that clock. */
export function delayEndWall({
  delayMs,
  createdWall,
  ignoresWall,
}: ScannedJob): number | undefined {
  return delayMs === 0 || ignoresWall ? undefined : createdWall + delayMs;
}

/** Such a job need not be checked until its timer fires. */
export function onlyWaitsForTime(state: State, job: Job): boolean {
  return job.wakeTime > state.time && job.waitsFor.size === 0 && !job.gang;
}

/** Called for a job that is created with a delay. */
export function beginDelay(state: State, job: Job): void {
  addTimer(state.timers, { at: job.wakeTime, kind: "wake", job: job.number });
  if (isWallUntrusted(state)) job.ignoresWall = true;
  armWallWaits(state, job);
}

/** Called when a task goes into backoff until the cluster time `until`. */
export function beginBackoff(state: State, job: Job, task: number, until: number): void {
  addTimer(state.timers, { at: until, kind: "backoff", job: job.number, task });
  const ms = until - state.time;
  if (ms < limits.backoffByWallMs || isWallUntrusted(state) || !hasWallWaits(state)) return;
  (job.backoffWalls ??= new Map()).set(task, state.wall + ms);
  addTimer(state.wallTimers, { at: state.wall + ms, kind: "backoff", job: job.number, task });
}

/** Called when a task leaves its backoff. */
export function endBackoff(job: Job, task: number): void {
  job.outgrown?.tasks.delete(task);
  if (job.backoffWalls?.delete(task) && job.backoffWalls.size === 0) delete job.backoffWalls;
}

export function armWallWaits({ wallTimers, time }: State, job: Job): void {
  const end = job.wakeTime > time ? delayEndWall(job) : undefined;
  if (end !== undefined) addTimer(wallTimers, { at: end, kind: "wake", job: job.number });
  for (const [task, at] of job.backoffWalls ?? []) {
    addTimer(wallTimers, { at, kind: "backoff", job: job.number, task });
  }
}
