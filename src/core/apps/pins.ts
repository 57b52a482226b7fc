// Pins a job with steps, children or an interrupted batch to the newest version that has run it, and pins a child to its
// parent's version (U11). Only `apply` may call the functions that change the state.

import { endReasons, type JobSpec } from "../../protocol/model.ts";
import { batchSizeFor } from "../../protocol/model/batching.ts";
import type { StepRecord } from "../../protocol/model/steps.ts";
import { memberOf } from "../batching/members.ts";
import { regroup } from "../classes.ts";
import { workerOf } from "../columns.ts";
import { parentOf } from "../flows/families.ts";
import { pinsToVersions } from "../masters/old-rules.ts";
import type { Job, State } from "../state.ts";
import { stepsOf, type StepsAdded } from "../steps/steps.ts";
import { sumVersionRank } from "../sums.ts";
import { isLive } from "./app.ts";
import { areDeployedTogether, oldestLiveRank, rankOn, versionOf, versionsWith } from "./ranks.ts";

/**
 * Pins the job by new records, and returns them as the archive stores them. Each carries its version's rank, so a
 * retry is pinned by exactly the steps that it inherits.
 */
export function pinByRecords(state: State, job: Job, entry: StepsAdded): readonly StepRecord[] {
  const { task, attempt, records } = entry;
  if (!mayPin(state, job)) return records;
  if (attempt === 0) {
    for (const { call } of records) pin(state, job, call?.versionRank);
    return records;
  }
  const versionRank = rankOfAttempt(state, job, task);
  if (versionRank === 0) return records;
  noteUseOfSteps(state, job, task);
  pin(state, job, versionRank);
  return records.map((one) => (one.call ? { ...one, call: { ...one.call, versionRank } } : one));
}

/** Called before an attempt that may have started is taken off its worker. It may have run a step without recording it. */
export function pinByAttempt(state: State, job: Job, task: number, reason: number): void {
  // A parked attempt has recorded every step that it ran, and a pin would keep the job from the version that can finish
  // it.
  if (reason === endReasons.parked.code) return;
  if (!mayPin(state, job)) return;
  if (mayHaveRunSteps(state, job, task, reason) || isBatchTooNew(state, job, task))
    pin(state, job, rankOfAttempt(state, job, task));
}

/** A later attempt of the parent takes over its children, as it does its steps. */
export function pinByChild(state: State, job: Job, task: number): void {
  if (mayPin(state, job)) pin(state, job, rankOfAttempt(state, job, task));
}

/** The rank that a new child of this running task inherits, or 0. Ancestors with unrelated versions are skipped. */
export function rankForChild(state: State, child: JobSpec, parent: Job, task: number): number {
  if (child.code.kind !== "app" || child.gang) return 0;
  for (let above: Job | undefined = parent; above; above = parentOf(state, above)) {
    if (!mayPin(state, above) || !areDeployedTogether(state, above.spec.task, child.task)) continue;
    const running = above === parent ? rankOfAttempt(state, parent, task) : 0;
    return Math.max(running, above.versionRank ?? 0, child.parentRank ?? 0);
  }
  return 0;
}

function mayHaveRunSteps(state: State, job: Job, task: number, reason: number): boolean {
  const steps = stepsOf(job, task);
  // Events alone do not depend on any code.
  if (steps && (steps.attempt + steps.used > 0 || steps.undo)) return true;
  if (reason === endReasons.error.code || reason === endReasons.retryLater.code) return false;
  // A first step that is cut off leaves no record, so only other jobs can show that the task has steps.
  const name = job.spec.task;
  return versionsWith(state, name).some(({ version }) => version.tasksWithSteps?.includes(name));
}

/** Whether an older worker could not take the task's batch, whose inputs would then fail (R12). */
function isBatchTooNew(state: State, job: Job, task: number): boolean {
  const size = memberOf(state, job, task)?.batch.members.length;
  if (size === undefined) return false;
  const [own, { spec }] = [rankOfAttempt(state, job, task), job];
  if (oldestLiveRank(state.definitions, spec.task) >= own) return false;
  return versionsWith(state, spec.task).some(
    ({ version, rank }) =>
      rank < own &&
      isLive(version) &&
      batchSizeFor(version.byName.get(spec.task)?.batch, spec.batch) < size,
  );
}

function noteUseOfSteps(state: State, { spec, tasks }: Job, task: number): void {
  const worker = state.workers.get(workerOf(tasks, task));
  const version = worker && versionOf(state, worker);
  if (!version || version.tasksWithSteps?.includes(spec.task)) return;
  version.tasksWithSteps = [...(version.tasksWithSteps ?? []), spec.task];
}

function mayPin(state: State, { spec, gang }: Job): boolean {
  return spec.code.kind === "app" && !gang && pinsToVersions(state);
}

function rankOfAttempt(state: State, job: Job, task: number): number {
  const worker = state.workers.get(workerOf(job.tasks, task));
  return worker && !worker.info.isUnversioned ? rankOn(state, worker) : 0;
}

/** A job's rank never falls, so a job that has fallen back returns to its own version when that is back. */
export function pin(state: State, job: Job, rank = 0): void {
  if (rank <= (job.versionRank ?? 0)) return;
  sumVersionRank(job, -1);
  job.versionRank = rank;
  sumVersionRank(job, 1);
  state.touched.jobs.add(job.number);
  regroup(state, job);
}
