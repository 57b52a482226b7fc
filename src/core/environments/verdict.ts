// Decides whether a failed build is the fault of its worker (S13) or of its job (S14).

import { limits } from "../../protocol/limits.ts";
import { endReasons, environmentHash, taskState } from "../../protocol/model.ts";
import { asciiJson } from "../ascii-json.ts";
import { stateOf } from "../columns.ts";
import type { CheckedItem } from "../data/absent.ts";
import { roomEver } from "../explain/gangs.ts";
import { mayHold } from "../flows/holding.ts";
import { stopJob, sweep } from "../jobs/stop.ts";
import { wholeJob } from "../packing/scanned.ts";
import { couldEverRun } from "../placement/filters.ts";
import { lastOutput } from "../services/replica-ends.ts";
import type { Job, State, Worker } from "../state.ts";
import { isCurrent } from "../tasks.ts";
import { emit, type Turn } from "../turn.ts";
import { failedBuildOf, isPausedFor } from "./failed-builds.ts";
import { blockingLoss } from "../lost-commits/exposure.ts";

/** The hashes of the layers that each worker says it is building. The journal does not record this. */
export type Building = ReadonlyMap<number, readonly string[]>;

/** Bounds the batch in which waiting jobs fail together. The next failed build takes the rest. */
const batchEntriesMax = 2_048;

/** Pauses the worker after a `no_environment`, and returns the end that the attempt gets. */
export function heedFailedBuild(
  turn: Turn,
  job: Job,
  worker: Worker,
  said: CheckedItem,
  building?: Building,
): CheckedItem {
  const hash = environmentHash(job.spec);
  if (hash === undefined || !isCurrent(job, said.task, said.attempt, worker.number)) return said;
  // All attempts that waited for one build report its failure.
  const isNews = !isPausedFor(job, worker);
  if (isNews) {
    const count = (failedBuildOf(job, worker)?.count ?? 0) + 1;
    const ms = Math.min(limits.buildPauseMs << Math.min(count - 1, 10), limits.buildPauseMaxMs);
    const why = lastOutput(endReasons.noEnvironment, said.value);
    const pause = { worker: worker.number, hash, until: turn.time + ms, count, why };
    emit(turn, { kind: "environmentFailed", v: 1, ...pause });
  }
  const item = { ...said, micros: 0 };
  if (hasRun(job)) return item;
  if (isUnrecoverable(turn.state, job, worker, building))
    return { ...item, code: endReasons.environmentFailed.code };
  if (isNews) makeWayForUntried(turn, job);
  return item;
}

/**
 * Call this when a job has failed permanently for its environment. The waiting jobs with the same environment fail with
 * it, as the tasks of one job would. Otherwise only a few of them would get their turn after each pause. A worker's
 * first failure may be transient, so it does not have this effect.
 */
export function failJobsAlike(
  turn: Turn,
  failed: Job,
  reporter: Worker,
  error: Uint8Array,
  building?: Building,
): void {
  const { state } = turn;
  if ((failedBuildOf(failed, reporter)?.count ?? 0) < 2) return;
  const mayWork = (worker: Worker) =>
    !failedBuildOf(failed, worker) && usesEnvironment(state, worker, failed);
  if ([...state.workers.values()].some(mayWork)) return;
  const message = `job ${failed.id} has the same environment, and no worker could build it: ${lastOutput(endReasons.noEnvironment, error)}`;
  const value = asciiJson({ name: endReasons.environmentFailed.name, message });
  for (const found of state.jobs.scan({ packed: ["ready"] })) {
    if (turn.entries.length >= batchEntriesMax) return;
    if (environmentHash(found.kind.spec) !== environmentHash(failed.spec)) continue;
    const job = wholeJob(found);
    if (!awaitsFirstRun(state, job) || !hasHadItsRetries(state, job, failed)) continue;
    if (!isUnrecoverable(state, job, reporter, building)) continue;
    sweep(turn, job, 0, 1, endReasons.environmentFailed.code, value);
    stopJob(turn, job.number, "stopped");
  }
}

/** Gangs, services and jobs that hold their failed tasks have their own rules for a failure. */
function awaitsFirstRun(state: State, job: Job): boolean {
  if (job.ended !== "" || job.stopping || hasRun(job) || job.tasks.count === 0) return false;
  if (job.gang || job.spec.serves || mayHold(job) || blockingLoss(state, job)) return false;
  return stateOf(job.tasks, 0) === taskState.ready && !state.queues.get(job.spec.queue)?.paused;
}

/** Retries are meant to outlast an outage, so a job that allows more retries, or is much newer, keeps waiting. */
function hasHadItsRetries({ time }: State, job: Job, failed: Job): boolean {
  const { attempts } = job.spec.retry;
  const isAsOld = 2 * (time - job.createdTime) >= time - failed.createdTime;
  return attempts === 1 || (attempts <= failed.spec.retry.attempts && isAsOld);
}

/** The environment has worked for this job before. A gang shows that by a save. */
function hasRun(job: Job): boolean {
  return job.runMicros > 0 || job.saves !== undefined;
}

function isUnrecoverable(state: State, job: Job, reporter: Worker, building?: Building): boolean {
  const all = [...state.workers.values()];
  if (!job.gang && all.some((worker) => mayBeRunning(job, worker, building))) return false;
  const able = all.filter(
    (one) => ["active", "suspect"].includes(one.state) && couldEverRun(state, job, one),
  );
  const untried = able.filter((worker) => !failedBuildOf(job, worker));
  if (untried.length === able.length) return false;
  // The first failure ends a gang's round, so the slower workers may never report theirs.
  if (job.gang && keepsFailing(job, reporter) && roomEver(state, job, untried) < job.tasks.count)
    return true;
  const awaited = untried.filter((worker) => !isOutOfReach(state, job, reporter, worker));
  return [...new Set(awaited.map(({ info }) => info.platform))].every((platform) => {
    const failed = able.filter((one) => one.info.platform === platform && failedBuildOf(job, one));
    return failed.length >= limits.failedBuildsMax;
  });
}

/**
 * The journal does not record whether an attempt has started, and the first attempts may run for hours. So a worker
 * counts as running the job unless it keeps failing and is building again. Without that exception, workers with slow
 * builds would wait for each other forever.
 */
function mayBeRunning(job: Job, worker: Worker, building?: Building): boolean {
  if (!worker.active.has(job.number) || isPausedFor(job, worker)) return false;
  const hashes = building?.get(worker.number);
  const isBuilding = job.spec.environment?.layers.some(({ hash }) => hashes?.includes(hash));
  return !(isBuilding && keepsFailing(job, worker));
}

/**
 * A worker that is full of replicas or very long tasks may never get to try the build. The job stops waiting for it after
 * a while, unless it could succeed where the reporter failed: it has another platform, or is using the environment. A
 * single failing worker may itself be broken, so one failure suffices only if the untried worker's work never ends.
 */
function isOutOfReach(state: State, job: Job, reporter: Worker, untried: Worker): boolean {
  const hasWaited = state.time - job.createdTime >= limits.buildPauseMaxMs;
  if (!hasWaited || !keepsFailing(job, reporter) || job.gang) return false;
  if (untried.info.platform !== reporter.info.platform) return false;
  const hasTurnover = untried.ends.period * limits.aheadMs > job.createdTime;
  if (hasTurnover || untried.active.size === 0 || usesEnvironment(state, untried, job))
    return false;
  const isConfirmed = (other: Worker) => other !== reporter && keepsFailing(job, other);
  const onlyServes = [...untried.active.keys()].every((one) => state.jobs.get(one)?.spec.serves);
  return onlyServes || [...state.workers.values()].some(isConfirmed);
}

function usesEnvironment({ jobs }: State, { active }: Worker, { spec }: Job): boolean {
  const hash = environmentHash(spec);
  return [...active.keys()].some((one) => environmentHash(jobs.get(one)?.spec ?? {}) === hash);
}

function keepsFailing(job: Job, worker: Worker): boolean {
  return (failedBuildOf(job, worker)?.count ?? 0) >= limits.failedBuildsMax;
}

/** If a build takes longer than a pause, two workers could otherwise pass a task back and forth forever. */
function makeWayForUntried(turn: Turn, job: Job): void {
  for (const worker of turn.state.workers.values()) {
    const failed = failedBuildOf(job, worker);
    if (!failed || failed.isPaused || worker.active.has(job.number)) continue;
    const { hash, count, why } = failed;
    const until = turn.time + limits.buildPauseMs;
    emit(turn, { kind: "environmentFailed", v: 1, worker: worker.number, hash, until, count, why });
  }
}
