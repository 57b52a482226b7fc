// Handles everything that is triggered by time: backoffs, delays, queue timeouts, and the expiry of keys,
// names and payloads. It also advances work that is done in slices (K7). The leader calls `expire` once per
// turn. Each step is bounded, and the remainder is left for the next turn.

import { resumeBuilds } from "./environments/pauses.ts";
import { areKeysCrowded, keyCheckMs } from "./jobs/key-room.ts";
import { outboxClient } from "./ids/outbox.ts";
import { fireWaitQueue } from "./batching/wait-queues.ts";
import { limits } from "../protocol/limits.ts";
import { endReasons, taskState } from "../protocol/model.ts";
import { expireHeld, giveUp } from "./flows/holding.ts";
import { wakeOrEnd, sweepSlice } from "./jobs/stop.ts";
import { jobNumbered } from "./invariants.ts";
import { partOf } from "./parts.ts";
import { forgetHosted, forgetWorkers } from "./workers/forget-worker.ts";
import { finishDrains } from "./workers/worker.ts";
import { expireNames } from "./data/names.ts";
import { freePayloads } from "./data/payloads.ts";
import { sinceOf, stateOf } from "./columns.ts";
import { noteHolders } from "./data/holders.ts";
import { releaseOrphans } from "./flows/orphans.ts";
import { isHeld } from "./flows/held.ts";
import { resumeKey } from "./rates/key-pauses.ts";
import { fireRate } from "./rates/rates.ts";
import { endRound } from "./gangs/verdict.ts";
import { isRoundOver } from "./gangs/ends.ts";
import { isPacked, isStopping } from "./packing/scanned.ts";
import { unpackLimit } from "./packing/spill.ts";
import { endDelayAt, endOverdueDelays, mustStayDelayed } from "./packing/wake.ts";
import type { Job, Part, ScannedJob } from "./state.ts";
import { addTimer, nextTimerAt, takeTimer, timerIn } from "./timers.ts";
import type { HeldTimer, QueuedTimer, Timer } from "./timers.ts";
import { emit, type Turn } from "./turn.ts";
import { delayEndWall } from "./wall-waits.ts";
import { wholeIfGang } from "./gangs/gang.ts";
import { finishDeletions } from "./deletion/delete.ts";
import { fireHooks } from "./hooks/fire.ts";
import { endOverdueWaits, endWaitsAt, endWaitsAtWall } from "./steps/deadlines.ts";
import { isSuspended } from "./steps/steps.ts";
import { hasOutgrown } from "./memory/outgrown.ts";
import { raiseMemory } from "./memory/raise.ts";
import { startUndos } from "./undos/start.ts";
import { hasTooManyFinished } from "./memory-limits.ts";
import { releasedWallOf } from "./lost-commits/exposure.ts";
import { reviewLostCommits } from "./lost-commits/withhold.ts";
import { reviewTrials } from "./parking/trials.ts";
import { regroupSlice } from "./apps/regrouping.ts";
import { isParked } from "./parking/parking.ts";
import { fireLimit } from "./call-limits/stored.ts";

const timersPerTurn = 5_000;

/** Emits entries for everything that is due. Returns true if work is left for the next turn. */
export function expire(turn: Turn): boolean {
  let scanned = 0;
  const slice: Slice = { checks: 10 * limits.sliceTasksMax, ends: limits.sliceTasksMax };
  const { packing } = turn.state;
  const unpackedMax = unpackLimit(packing);
  for (; scanned < timersPerTurn && slice.checks > 0 && slice.ends > 0; scanned++) {
    if (packing.unpackedBytes > unpackedMax) break;
    const timer = takeTimer(turn.state.timers, turn.time);
    if (!timer) break;
    fire(turn, timer, slice);
  }
  const hasMoreOverdue = turn.state.overdue.length > 0 && endOverdueWaits(turn);
  const hasMoreDelays = turn.state.overdueDelays.size > 0 && endOverdueDelays(turn);
  const hasMoreByWall = turn.state.wallTimers.heap.length > 0 && endWaitsByWall(turn);
  const hasMoreWaits = hasMoreByWall || hasMoreOverdue || hasMoreDelays;
  for (const number of turn.state.sweeping) {
    if (turn.swept >= limits.sliceTasksMax) break;
    const job = turn.state.jobs.get(number);
    if (job) sweepSlice(turn, job);
    else turn.state.sweeping.delete(number);
  }
  if (turn.state.wakeChecks.size > 0) wakeSome(turn);
  if (turn.state.orphans.size + turn.state.rested.size > 0) releaseOrphans(turn);
  if (turn.state.losses.needsReview) reviewLostCommits(turn);
  if (turn.state.undosReady.size > 0) startUndos(turn);
  if (turn.state.outgrown.size > 0) raiseMemory(turn);
  noteHolders(turn);
  finishDrains(turn);
  if (turn.state.away.size > 0) forgetWorkers(turn);
  if (turn.state.nameTimers.heap.length > 0) expireNames(turn);
  if (turn.state.kept.size > 0) forgetSome(turn);
  // A job that ended in this batch stays for one more: the archive and followers read its end from the state.
  const fresh = new Set<number>();
  for (const effect of turn.effects) if (effect.kind === "jobEnded") fresh.add(effect.job);
  retireSome(turn, fresh);
  const hasMoreHooks = turn.state.hooks.size > 0 && fireHooks(turn);
  const hasMoreTrials = turn.state.parking.byName.size > 0 && reviewTrials(turn);
  const hasMorePins = turn.state.regroupings.size > 0 && regroupSlice(turn);
  if (finishDeletions(turn, fresh) || hasMoreHooks || hasMoreTrials || hasMorePins) return true;
  const { timers, sweeping, wakeChecks, orphans, rested, undosReady } = turn.state;
  if (hasMoreWaits || turn.state.losses.needsReview || rested.size + undosReady.size > 0)
    return true;
  return nextTimerAt(timers) <= turn.time || sweeping.size + wakeChecks.size + orphans.size > 0;
}

/** This turn's remaining budget for queue timeouts: how many tasks may be checked, and how many may end. */
interface Slice {
  checks: number;
  ends: number;
}

function fire(turn: Turn, timer: Timer, slice: Slice): void {
  const { state } = turn;
  if ((timer.kind === "queued" || timer.kind === "held") && restartsAfterLostCommits(turn, timer))
    return;
  if (timer.kind === "backoff") {
    const job = state.jobs.get(timer.job);
    if (!job || stateOf(job.tasks, timer.task) !== taskState.backoff) return;
    if (isHeld(job, timer.task) || isSuspended(job, timer.task)) return;
    if (hasOutgrown(job, timer.task) || isParked(job, timer.task)) return;
    if (sinceOf(job, timer.task) <= turn.time) {
      emit(turn, { kind: "woken", v: 1, job: timer.job, ...wholeIfGang(job, timer.task, 1) });
    }
  } else if (timer.kind === "wake") endDelayAt(turn, timer);
  else if (timer.kind === "queued") endOverdue(turn, timer, slice);
  else if (timer.kind === "held") slice.ends -= expireHeld(turn, timer);
  else if (timer.kind === "payload")
    freePayloads(turn, { kind: "freePayloads", hashes: freeable(turn, timer.hash) });
  else if (timer.kind === "key") forgetUserKey(turn, timer.key);
  else if (timer.kind === "keys") forgetClient(turn, timer.client);
  else if (timer.kind === "step") endWaitsAt(turn, timer);
  else if (timer.kind === "rate") fireRate(turn, timer);
  else if (timer.kind === "limit") fireLimit(turn, timer);
  else if (timer.kind === "pause") resumeKey(turn, timer.key);
  else if (timer.kind === "inputBatch") fireWaitQueue(state, timer.key, turn.time);
  else if (timer.kind === "build") resumeBuilds(turn, timer.worker);
  else if (timer.kind === "forget") forgetHosted(turn, timer.worker);
  else if (timer.kind === "trial") state.parking.areAllDue = true;
  // A "drain" timer needs no entry: the worker enforces the deadline, and the master follows up. A "hook" or
  // "probation" timer only triggers a turn.
}

/** The timeouts of a job that a commit loss has held back count from the acknowledgement, which arms their timers again (X31). */
function restartsAfterLostCommits(
  { state, time, wall }: Turn,
  timer: QueuedTimer | HeldTimer,
): boolean {
  const job = state.losses.known.length > 0 && state.jobs.peek(timer.job);
  if (!job) return false;
  const ms = timer.kind === "held" ? limits.heldTaskMs : job.kind.spec.timeouts.queuedMs;
  const left = releasedWallOf(state, job) + ms - wall;
  if (left > 0 && left < Infinity) addTimer(state.timers, { ...timer, at: time + left });
  return left > 0;
}

/** Ends the waits that are over by the wall clock but not by cluster time. Returns true if more are left. */
function endWaitsByWall(turn: Turn): boolean {
  const { jobs, wallTimers, packing } = turn.state;
  const unpackedMax = unpackLimit(packing);
  for (let left = timersPerTurn; left > 0 && packing.unpackedBytes <= unpackedMax; left--) {
    const timer = timerIn(wallTimers, 0);
    if (timer?.kind === "step") {
      if (timer.at > turn.wall || !endWaitsAtWall(turn, timer)) return false;
      takeTimer(wallTimers, turn.wall);
      continue;
    }
    if ((timer?.kind !== "wake" && timer?.kind !== "backoff") || timer.at > turn.wall) return false;
    const job = jobs.peek(timer.job);
    const task = timer.kind === "backoff" ? timer.task : undefined;
    const early = job ? endTimeOf(job, task, timer.at) - turn.time : 0;
    // Usually both clocks agree, and the timer in cluster time does the work.
    if (job && early > limits.clockSkewMs) {
      if (turn.wall - timer.at + early > turn.wallGainMax) return false;
      if (task !== undefined) {
        const range = wholeIfGang(jobNumbered(turn.state, job.number), task, 1);
        emit(turn, { kind: "woken", v: 1, job: job.number, ...range });
      } else if (isPacked(job) && mustStayDelayed(turn, job)) return false;
      else emit(turn, { kind: "delayEnded", v: 1, job: job.number });
    }
    takeTimer(wallTimers, turn.wall);
  }
  return true;
}

/** The cluster time at which the job's delay or the task's backoff ends, or 0 if its timer is stale. */
function endTimeOf(job: ScannedJob, task: number | undefined, wall: number): number {
  if (job.ended !== "" || isStopping(job)) return 0;
  if (task === undefined) return delayEndWall(job) === wall ? job.wakeTime : 0;
  // A row's deadlines can be read without decoding the entire job.
  if (isPacked(job))
    return job.phase === "retrying"
      ? (job.deadlines.find((one) => one.wall === wall)?.time ?? 0)
      : 0;
  if (job.backoffWalls?.get(task) !== wall) return 0;
  return sinceOf(job, task);
}

/**
 * Ends tasks that have been ready for the whole queue timeout without ever being assigned. Tasks beyond this
 * turn's budget are due in the next turn. Each task is always covered by one timer.
 */
function endOverdue(turn: Turn, timer: QueuedTimer, slice: Slice): void {
  const { timers } = turn.state;
  const row = turn.state.jobs.peek(timer.job);
  if (row && isPacked(row) && row.startedWall > 0) return;
  if (row && isPacked(row) && row.phase !== "ready")
    return addTimer(timers, { ...timer, at: recheckTime(turn, row) });
  const job = turn.state.jobs.get(timer.job);
  const part = job && partOf(job, timer.first);
  if (!job || !part || job.ended !== "" || job.stopping !== null) return;
  const over = timer.first + timer.count;
  const stop = Math.min(over, timer.first + slice.checks);
  let next = never;
  let from = timer.first;
  while (from < stop && slice.ends > 0) {
    const due = queueDue(turn, job, part, from);
    let to = from + 1;
    if (due > turn.time) next = Math.min(next, due);
    else {
      const most = Math.min(stop, from + slice.ends);
      while (to < most && queueDue(turn, job, part, to) <= turn.time) to++;
      slice.ends -= to - from;
      giveUp(turn, job, from, to - from, endReasons.queueTimeout.code);
    }
    from = to;
  }
  slice.checks -= from - timer.first;
  if (next < never) addTimer(timers, { ...timer, at: next, count: from - timer.first });
  if (from < over && job.ended === "") {
    addTimer(timers, { ...timer, first: from, count: over - from });
  }
}

const never = Number.MAX_SAFE_INTEGER;

/** The time at which the task's queue timeout expires. For a waiting task, the time to check again. */
function queueDue(turn: Turn, job: Job, part: Part, task: number): number {
  const { queuedMs } = job.spec.timeouts;
  const { run } = job.tasks;
  if ((run?.attempt[task] ?? 0) > 0) return never;
  const state = stateOf(job.tasks, task);
  if (state === taskState.waiting || isHeld(job, task)) return recheckTime(turn, job);
  if (state !== taskState.ready) return never;
  return Math.max(part.createdTime, job.createdTime + (run?.since[task] ?? 0)) + queuedMs;
}

function recheckTime({ time }: Turn, { kind }: ScannedJob): number {
  return time + Math.max(kind.spec.timeouts.queuedMs, 1_000);
}

function freeable(turn: Turn, hash: string): string[] {
  const use = turn.state.payloads.get(hash);
  return use && use.uses <= 0 ? [hash] : [];
}

function forgetUserKey(turn: Turn, key: string): void {
  const known = turn.state.userKeys.get(key);
  if (!known || known.expires > turn.time) return;
  emit(turn, { kind: "keysForgotten", v: 1, clients: [], userKeys: [key] });
}

function forgetClient(turn: Turn, client: string): void {
  const known = turn.state.clients.get(client);
  // A row of the outbox may be kept indefinitely, so its receipts never expire. The client's window bounds their
  // number.
  if (!known || client === outboxClient) return;
  const early = known.seenTime + keyCheckMs(client);
  const isEarly = early > turn.time || areKeysCrowded(turn);
  const at = isEarly ? early : known.seenTime + limits.clientForgottenMs;
  if (at > turn.time) addTimer(turn.state.timers, { at, kind: "keys", client });
  else emit(turn, { kind: "keysForgotten", v: 1, clients: [client], userKeys: [] });
}

/** The fixed cost of checking a job, measured in tasks. */
const jobWeight = 100;

/** Checks at most one slice of waiting tasks, across all jobs in `wakeChecks`. */
function wakeSome(turn: Turn): void {
  const { state } = turn;
  let left: number = limits.sliceTasksMax;
  const unpackedMax = unpackLimit(state.packing);
  // The loop also visits jobs that are added along the way, so a chain advances many links per turn.
  for (const [number, from] of state.wakeChecks) {
    const job = state.jobs.get(number);
    state.wakeChecks.delete(number);
    if (!job || job.ended !== "") continue;
    if (isRoundOver(job)) endRound(turn, job);
    else wakeOrEnd(turn, job, from, left);
    const next = from + left;
    left -= Math.max(jobWeight, Math.min(left, job.tasks.count - from));
    if (next < job.tasks.count && !state.wakeChecks.has(number)) state.wakeChecks.set(number, next);
    if (left <= 0 || state.packing.unpackedBytes > unpackedMax) return;
  }
}

/** Retires finished jobs when they are old, there are too many, or the archive needs their space. */
function retireSome(turn: Turn, fresh: ReadonlySet<number>): void {
  const { state } = turn;
  let retired = 0;
  for (const number of state.retirable) {
    const job = state.jobs.get(number);
    const crowded = isCrowdedByFinished(turn);
    const old = job !== undefined && turn.time - job.endedTime > limits.finishedMs;
    if (!job || retired >= 256 + fresh.size) return;
    if (!crowded && !old) {
      if (!turn.isArchiveCrowded) return;
      // A job with many tasks may be pruned as soon as it retires, so its caller first gets time to read it.
      if (job.tasks.count > 1 && turn.time - job.endedTime <= limits.keepMsMin) continue;
    }
    if (fresh.has(number)) continue;
    emit(turn, { kind: "retired", v: 1, job: number });
    retired++;
  }
}

export function isCrowdedByFinished(turn: Turn): boolean {
  const { finished, finishedTasks } = turn.state;
  if (finished.size > limits.finishedJobsMax) return true;
  return finishedTasks > limits.finishedTasksMax || hasTooManyFinished(turn);
}

/** Releases the payloads of retired jobs once the archive may forget them. Retention uses the wall clock. */
function forgetSome(turn: Turn): void {
  const jobs: number[] = [];
  let passed = 0;
  for (const [number, { endedWall }] of turn.state.kept) {
    if (jobs.length >= 256) break;
    const isTooMany = turn.state.kept.size - jobs.length > limits.keptJobsMax;
    // A job that ended while the clock was ahead must not hold up all later ones.
    if (!isTooMany && endedWall > turn.wall && passed++ < 256) continue;
    if (!isTooMany && endedWall > turn.believedWall - limits.archiveMs) break;
    jobs.push(number);
  }
  if (jobs.length > 0) emit(turn, { kind: "forgotten", v: 1, jobs });
}
