// Rebuilds the timers from the state, after a snapshot is loaded or when stale timers pile up.

import { taskState } from "../protocol/model.ts";
import { freeAt } from "./data/payload-uses.ts";
import { armBuilds } from "./environments/pauses.ts";
import { armWaitQueues } from "./batching/wait-queues.ts";
import { isHeld } from "./flows/held.ts";
import { armProbation } from "./hosted/suspects.ts";
import { isPacked } from "./packing/scanned.ts";
import { armPauses } from "./rates/key-pauses.ts";
import { armRates } from "./rates/rates.ts";
import type { Job, PackedJob, State } from "./state.ts";
import { addTimer, clearTimers, type Timer } from "./timers.ts";
import { armWallWaits } from "./wall-waits.ts";
import { armSteps } from "./steps/snapshot.ts";
import { isSuspended } from "./steps/steps.ts";
import { hasOutgrown } from "./memory/outgrown.ts";
import { armForgetting } from "./workers/forget-worker.ts";
import { isAway } from "./workers/worker.ts";
import { keyBlockerOf } from "./settling/ordered-keys.ts";
import { isParked } from "./parking/parking.ts";
import { armLedger } from "./call-limits/stored.ts";

/** A heap smaller than this is never rebuilt. */
const staleMin = 10_000;

/**
 * Rebuilds the timers whenever their number has doubled. Only a leader removes due timers, so a standby's
 * heap would otherwise grow forever. Call this after each batch with its previous result as `kept`.
 */
export function dropStaleTimers(state: State, kept: number): number {
  if (state.timers.heap.length < Math.max(staleMin, 2 * kept)) return kept;
  armTimers(state);
  return state.timers.heap.length;
}

/** Replaces all timers with exactly those that the state requires. */
export function armTimers(state: State): void {
  const { timers } = state;
  clearTimers(timers);
  clearTimers(state.wallTimers);
  state.overdueDelays.clear();
  state.overdue.length = 0;
  for (const job of state.jobs.scan()) {
    if (isPacked(job)) armPacked(state, job);
    else if (job.ended === "") armJob(state, job);
  }
  // The review arms its own timers.
  state.parking.areAllDue = true;
  armRates(state);
  armLedger(state);
  for (const { nextTime: at } of state.hooks.values())
    if (at > state.time) addTimer(timers, { at, kind: "hook" });
  armPauses(state);
  armBuilds(state);
  armWaitQueues(state);
  for (const worker of state.workers.values()) {
    if (isAway(worker)) armForgetting(state, worker);
    armProbation(state, worker);
  }
  for (const [key, { expires }] of state.userKeys)
    addTimer(timers, { at: expires, kind: "key", key });
  for (const client of state.clients.keys())
    addTimer(timers, { at: state.time, kind: "keys", client });
  for (const [hash, use] of state.payloads) {
    if (use.uses <= 0) addTimer(timers, { at: freeAt(use), kind: "payload", hash });
  }
}

/** Arms the same timers as `armJob` would. A million rows must not hold up the loop, so it decodes little else. */
function armPacked({ timers, wallTimers, time: now }: State, packed: PackedJob): void {
  const { number: job, phase } = packed;
  const isDelay = phase === "delayed" || phase === "blocked";
  const kind = phase === "retrying" ? "backoff" : "step";
  const timerAt = (at: number): Timer =>
    isDelay ? { at, kind: "wake", job } : { at, kind, job, task: 0 };
  for (const { time, wall } of packed.deadlines) {
    if (phase !== "blocked" || time > now) addTimer(timers, timerAt(time));
    if (wall !== undefined && (!isDelay || time > now)) addTimer(wallTimers, timerAt(wall));
  }
  const { queuedMs } = packed.kind.spec.timeouts;
  if (queuedMs > 0)
    addTimer(timers, {
      at: packed.createdTime + queuedMs,
      kind: "queued",
      job,
      first: 0,
      count: 1,
    });
}

function armJob(state: State, job: Job): void {
  const { timers } = state;
  // The timer is needed even after the delay has passed, because the tasks may not have been woken yet.
  const mayWake = (job.tasks.counts[taskState.waiting] ?? 0) > 0 && !keyBlockerOf(state, job);
  if (job.wakeTime > state.time || mayWake)
    addTimer(timers, { at: job.wakeTime, kind: "wake", job: job.number });
  armTasks(state, job);
  armWallWaits(state, job);
  armSteps(state, job);
  if (job.flow?.held)
    addTimer(timers, { at: job.flow.heldUntil, kind: "held", job: job.number, first: 0 });
  const { queuedMs } = job.spec.timeouts;
  if (queuedMs === 0) return;
  for (const { createdTime, first, count } of job.parts) {
    const at = createdTime + queuedMs;
    addTimer(timers, { at, kind: "queued", job: job.number, first, count });
  }
}

function armTasks(state: State, job: Job): void {
  const { run } = job.tasks;
  if (run === null || (job.tasks.counts[taskState.backoff] ?? 0) === 0) return;
  for (let task = 0; task < job.tasks.count; task++) {
    if (job.tasks.state[task] !== taskState.backoff || isHeld(job, task)) continue;
    if (isSuspended(job, task) || hasOutgrown(job, task) || isParked(job, task)) continue;
    const at = job.createdTime + (run.since[task] ?? 0);
    addTimer(state.timers, { at, kind: "backoff", job: job.number, task });
  }
}
