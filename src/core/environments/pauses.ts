// Pauses a worker for an environment that it could not build (S13). One entry begins a pause and another ends it,
// so all masters agree without a timer. The record outlasts its pause, so that the next pause can be longer.

import type { EnvironmentFailed, EnvironmentResumed } from "../entry.ts";
import { present } from "../invariants.ts";
import type { FailedBuild, Job, State, Worker } from "../state.ts";
import { addTimer } from "../timers.ts";
import { emit, type Turn } from "../turn.ts";
import { failedBuildOf } from "./failed-builds.ts";

/** A worker's older records go once their pauses are over. */
const recordsMax = 64;

export function applyEnvironmentFailed(state: State, entry: EnvironmentFailed): void {
  const { hash, until, count, why } = entry;
  const worker = present(state.workers.get(entry.worker), `worker ${entry.worker}`);
  const others = (worker.failedBuilds ?? []).filter((one) => one.hash !== hash);
  const kept = others.filter((one, i) => one.isPaused || others.length - i < recordsMax);
  setRecords(state, worker, [...kept, { hash, until, count, why, isPaused: true }]);
  addTimer(state.timers, { at: until, kind: "build", worker: worker.number });
}

/** Called by a timer, which is stale if the worker has restarted. */
export function resumeBuilds(turn: Turn, worker: number): void {
  for (const { hash, until, isPaused } of turn.state.workers.get(worker)?.failedBuilds ?? []) {
    if (isPaused && until <= turn.time)
      emit(turn, { kind: "environmentResumed", v: 1, worker, hash });
  }
}

export function applyEnvironmentResumed(state: State, entry: EnvironmentResumed): void {
  const worker = present(state.workers.get(entry.worker), `worker ${entry.worker}`);
  const resumed = (one: FailedBuild) =>
    one.hash === entry.hash ? { ...one, isPaused: false } : one;
  setRecords(state, worker, (worker.failedBuilds ?? []).map(resumed));
}

/** An attempt of the job has run on the worker, so its build works again. */
export function noteBuilt(state: State, job: Job, worker: Worker): void {
  const failed = failedBuildOf(job, worker);
  if (!failed || failed.isPaused) return;
  setRecords(
    state,
    worker,
    (worker.failedBuilds ?? []).filter((one) => one !== failed),
  );
}

function setRecords(state: State, worker: Worker, records: readonly FailedBuild[]): void {
  worker.failedBuilds = records;
  state.touched.workers.add(worker.number);
}

export function armBuilds({ workers, timers }: State): void {
  for (const { number: worker, failedBuilds = [] } of workers.values()) {
    for (const { until, isPaused } of failedBuilds) {
      if (isPaused) addTimer(timers, { at: until, kind: "build", worker });
    }
  }
}
