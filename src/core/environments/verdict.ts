// Decides whether a failed build is the fault of its worker (S13) or of its job (S14).

import { limits } from "../../protocol/limits.ts";
import { endReasons, environmentHash } from "../../protocol/model.ts";
import type { CheckedItem } from "../data/absent.ts";
import { roomEver } from "../explain/gangs.ts";
import { couldEverRun } from "../placement/filters.ts";
import { lastWords } from "../services/replica-ends.ts";
import type { Job, State, Worker } from "../state.ts";
import { isCurrent } from "../tasks.ts";
import { emit, type Turn } from "../turn.ts";
import { failedBuildOf, isPausedFor } from "./failed-builds.ts";

/** Pauses the worker after a `no_environment`, and returns the end that the attempt gets. */
export function heedFailedBuild(
  turn: Turn,
  job: Job,
  worker: Worker,
  said: CheckedItem,
): CheckedItem {
  const hash = environmentHash(job.spec);
  if (hash === undefined || !isCurrent(job, said.task, said.attempt, worker.number)) return said;
  // All attempts that waited for one build report its failure.
  const isNews = !isPausedFor(job, worker);
  if (isNews) {
    const count = (failedBuildOf(job, worker)?.count ?? 0) + 1;
    const ms = Math.min(limits.buildPauseMs << Math.min(count - 1, 10), limits.buildPauseMaxMs);
    const why = lastWords(endReasons.noEnvironment, said.value);
    const pause = { worker: worker.number, hash, until: turn.time + ms, count, why };
    emit(turn, { kind: "environmentFailed", v: 1, ...pause });
  }
  const item = { ...said, micros: 0 };
  // The environment has worked for this job before. A gang shows that by a save.
  if (job.runMicros > 0 || job.saves) return item;
  if (isUnrecoverable(turn.state, job, worker))
    return { ...item, code: endReasons.environmentFailed.code };
  if (isNews) makeWayForUntried(turn, job);
  return item;
}

function isUnrecoverable(state: State, job: Job, reporter: Worker): boolean {
  const all = [...state.workers.values()];
  if (!job.gang && all.some((worker) => mayBeRunning(job, worker))) return false;
  const able = all.filter(
    (one) => ["active", "suspect"].includes(one.state) && couldEverRun(state, job, one),
  );
  const untried = able.filter((worker) => !failedBuildOf(job, worker));
  if (untried.length === able.length) return false;
  // The first failure ends a gang's round, so the slower workers may never report theirs.
  if (job.gang && keepsFailing(job, reporter) && roomEver(state, job, untried) < job.tasks.count)
    return true;
  return [...new Set(untried.map(({ info }) => info.platform))].every((platform) => {
    const failed = able.filter((one) => one.info.platform === platform && failedBuildOf(job, one));
    return failed.length >= limits.failedBuildsMax;
  });
}

/** The journal does not say whether an attempt has begun, and the first ones may run for hours. */
function mayBeRunning(job: Job, worker: Worker): boolean {
  return worker.active.has(job.number) && !isPausedFor(job, worker) && !keepsFailing(job, worker);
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
