// Gives a parked task one trial on each live version, or process without a version, that has not refused it (Q32).
//
// The leader names the code for a trial, newest first, rather than the code to avoid. So the jobs on trial need only
// one class per version, and tasks of one job that different versions have refused never rule out all workers.

import { limits } from "../../protocol/limits.ts";
import { taskState } from "../../protocol/model.ts";
import { versionFloor } from "../apps/fallback.ts";
import { rankOn } from "../apps/ranks.ts";
import { stateOf } from "../columns.ts";
import { permitsOf } from "../hosted/permits.ts";
import { couldEverRun } from "../placement/filters.ts";
import type { Job, State, Worker } from "../state.ts";
import { addTimer } from "../timers.ts";
import { emit, type Turn } from "../turn.ts";
import { codeIdOf, parkedIn, parkedTasks } from "./parking.ts";
import type { CodeId, Parking, Refusals } from "./parking.ts";

interface Candidate {
  readonly code: CodeId;
  readonly rank: number;
  /** The start time of the newest worker that runs this code. */
  readonly startTime: number;
}

interface Candidates {
  /** The live code that may run the job now, newest first. */
  readonly now: readonly Candidate[];
  /** Older versions that the job's pin admits at the cluster time `laterAt`, unless a newer one returns (U11). */
  readonly later: readonly Candidate[];
  readonly laterAt: number;
}

/** The fixed cost of reviewing a job, measured in tasks. */
const jobWeight = 10;

/** Reviews one slice of the jobs that are due (K7). Returns true if more are left. */
export function reviewTrials(turn: Turn): boolean {
  const { state } = turn;
  const { due, byName } = state.parking;
  if (state.parking.areAllDue)
    for (const jobs of byName.values()) for (const job of jobs) due.add(job);
  state.parking.areAllDue = false;
  const known = new Map<string, Candidates>();
  let left: number = limits.sliceTasksMax;
  for (const job of due) {
    if (left <= 0) return true;
    left -= jobWeight;
    if (job.parking && job.stopping === null) {
      const key = `${job.parentKey} ${job.versionRank}`;
      const candidates = known.get(key) ?? candidatesFor(state, job, turn.time);
      if (!known.has(key) && candidates.later.length > 0)
        addTimer(state.timers, { at: candidates.laterAt, kind: "trial" });
      known.set(key, candidates);
      left -= review(turn, job, job.parking, candidates.now);
    }
    due.delete(job);
  }
  return false;
}

/** Returns how many tasks it has moved. */
function review(turn: Turn, job: Job, parking: Parking, live: readonly Candidate[]): number {
  const ready = [...parking.onTrial].filter((task) => stateOf(job.tasks, task) === taskState.ready);
  const mayTry = (task: number, one: Candidate) => isUntried(parking.byTask.get(task), one);
  const entry = { kind: "trialSet", v: 1, job: job.number } as const;
  if (job.gang) {
    // A gang's members may run on any workers, so the gang waits until no live code has refused it.
    if (parkedIn(job) === 0 || live.length === 0 || !live.every((one) => mayTry(0, one))) return 0;
    emit(turn, { ...entry, on: "", parked: [], woken: [...parking.byTask.keys()] });
    return job.tasks.count;
  }
  const current = live.find(({ code }) => code === parking.trialOn);
  const parked = ready.filter((task) => !current || !mayTry(task, current));
  if (parked.length > 0) emit(turn, { ...entry, on: parking.trialOn, parked, woken: [] });
  if (parked.length < ready.length) return parked.length;
  for (const one of live) {
    const woken: number[] = [];
    for (const [task, refusals] of parkedTasks(job)) {
      if (isUntried(refusals, one) && woken.push(task) === limits.sliceTasksMax) break;
    }
    if (woken.length === 0) continue;
    emit(turn, { ...entry, on: one.code, parked: [], woken });
    return parked.length + woken.length;
  }
  // All trials have begun, so the job's other tasks may use any version again.
  if (parking.trialOn !== "" && (job.tasks.counts[taskState.ready] ?? 0) > 0)
    emit(turn, { ...entry, on: "", parked: [], woken: [] });
  return parked.length;
}

/** Whether the job has a parked task that no live version is left to try, so that it needs a deploy or a person. */
export function isRefusedByAll(state: State, job: Job): boolean {
  if (parkedIn(job) === 0 || job.stopping !== null) return false;
  const { now, later } = candidatesFor(state, job, state.time);
  const live = [...now, ...later];
  for (const [, refusals] of parkedTasks(job)) {
    const untried = live.filter((one) => isUntried(refusals, one)).length;
    if (untried === 0 || (job.gang && untried < live.length)) return true;
  }
  return false;
}

function isUntried(refusals: Refusals | undefined, { code, startTime }: Candidate): boolean {
  return !refusals || (!refusals.by.includes(code) && startTime > refusals.upTo);
}

/** A worker that is silent or has yet to reach a new leader counts, so a failover changes no trial. */
function candidatesFor(state: State, job: Job, time: number): Candidates {
  const byCode = new Map<CodeId, Candidate>();
  for (const worker of job.spec.code.kind === "app" ? state.workers.values() : []) {
    if (worker.state !== "active" && worker.state !== "suspect") continue;
    if (!couldEverRun(state, job, worker)) continue;
    if (worker.hosted && permitsOf(worker.hosted, job).limit === 0) continue;
    const code = codeIdOf(worker);
    const startTime = Math.max(startTimeOf(state, worker), byCode.get(code)?.startTime ?? 0);
    byCode.set(code, { code, rank: rankOn(state, worker), startTime });
  }
  const all = [...byCode.values()].toSorted((a, b) => b.rank - a.rank || b.startTime - a.startTime);
  const floor = versionFloor(state, job, time, couldEverRun);
  return {
    now: all.filter(({ rank }) => rank >= floor.rank),
    later: floor.until === Infinity ? [] : all.filter(({ rank }) => rank < floor.rank),
    laterAt: floor.until,
  };
}

/**
 * The earliest time since which the worker may have run its current code. A reload changes the version but not the
 * process.
 */
export function startTimeOf(state: State, worker: Worker): number {
  return Math.max(1, worker.registeredTime, rankOn(state, worker));
}
