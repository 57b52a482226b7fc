// Gives a job more memory when its tasks run out of it (`retry.memoryMax`). Workers' amounts are booked by job, so
// the memory changes only while no attempt of the job holds any. Until then, those tasks wait uncharged.

import { limits } from "../../protocol/limits.ts";
import { endReasons, taskState, type EndReason } from "../../protocol/model.ts";
import { policyOf } from "../apps/policy.ts";
import { classFor, readyChanged } from "../classes.ts";
import type { MemoryRaised } from "../entry.ts";
import { assert, jobNumbered } from "../invariants.ts";
import { keyByMemory } from "../jobs/kind-table.ts";
import { closeJob } from "../open-jobs.ts";
import { couldEverRun } from "../placement/filters.ts";
import type { Job, State, Worker } from "../state.ts";
import { awaitMemory, wake } from "../tasks.ts";
import { emit, type Turn } from "../turn.ts";
import { memoryOf } from "./outgrown.ts";

/** Fewer tasks than this may be outliers, even if none has succeeded yet. Replays depend on this. */
const haltMin = 3;

/**
 * Whether the attempt's end justifies more memory. An eviction does not, because it may hit a task that stayed within
 * its limit.
 */
export function earnsRaise(state: State, job: Job, reason: EndReason, worker: Worker): boolean {
  if (reason !== endReasons.outOfMemory || job.stopping !== null) return false;
  return nextMemory(state, job, worker) > memoryOf(job);
}

/**
 * The memory after the next raise, or the current memory if the limit is reached. A worker counts even if it has not
 * registered with a new leader yet. `reporter` counts even while it drains, so that its restart fails no task.
 */
export function nextMemory(state: State, job: Job, reporter?: Worker): number {
  const now = memoryOf(job);
  const { memoryMax = 0 } = policyOf(state, job.spec).retry;
  // A named job may be older than the definition that has the option.
  if (memoryMax <= now || job.gang || job.spec.perSlot !== undefined) return now;
  let largest = now;
  for (const worker of state.workers.values()) {
    const total = worker.total.get("memory") ?? 0;
    const isThere = worker.state === "active" || worker.state === "suspect" || worker === reporter;
    if (isThere && total > largest && couldEverRun(state, job, worker)) largest = total;
  }
  return Math.min(2 * now, memoryMax, largest);
}

/** Lets an assigned task wait for the raise. Only `apply` may call this. */
export function outgrow(state: State, job: Job, task: number): void {
  awaitMemory(state, job, task);
  const outgrown = (job.outgrown ??= { tasks: new Set(), halts: false });
  const { size } = outgrown.tasks.add(task);
  state.outgrown.add(job);
  const { counts } = job.tasks;
  const isCommon = size >= haltMin && size > (counts[taskState.succeeded] ?? 0);
  // A single entry wakes all tasks that wait for the raise, so their number must be bounded (K7).
  if (!isCommon && size < limits.sliceTasksMax) return;
  if ((counts[taskState.ready] ?? 0) > 0) closeJob(state, classFor(state, job), job);
  outgrown.halts = true;
}

/** How many of the job's tasks must end before its memory can be raised. */
export function tasksBeforeRaise({ tasks: { counts, terminating }, outgrown }: Job): number {
  const ready = outgrown?.halts ? 0 : (counts[taskState.ready] ?? 0);
  return ready + (counts[taskState.assigned] ?? 0) + terminating;
}

/** Emits the raises that are due. A job whose waiting tasks have all ended continues with the memory that it has. */
export function raiseMemory(turn: Turn): void {
  const { state } = turn;
  const isNeeded = (job: Job) => job.outgrown?.tasks.size !== 0;
  const due = [...state.outgrown].filter(
    (job) => job.stopping === null && (!isNeeded(job) || tasksBeforeRaise(job) === 0),
  );
  // The set's own order differs after a snapshot is loaded.
  for (const job of due.toSorted((a, b) => a.number - b.number)) {
    const amount = isNeeded(job) ? nextMemory(state, job) : memoryOf(job);
    emit(turn, { kind: "memoryRaised", v: 1, job: job.number, amount });
  }
}

export function applyMemoryRaised(state: State, { job: number, amount }: MemoryRaised): void {
  const job = jobNumbered(state, number);
  const { counts, terminating } = job.tasks;
  const ready = counts[taskState.ready] ?? 0;
  const waiting = job.outgrown?.tasks ?? [];
  readyChanged(state, job, -ready, 0);
  delete job.outgrown;
  state.outgrown.delete(job);
  if (amount !== memoryOf(job)) {
    assert(
      counts[taskState.assigned] === 0 && terminating === 0,
      `job ${job.id} still holds memory`,
    );
    job.raisedMemory = amount;
    keyByMemory(job);
  }
  readyChanged(state, job, ready, ready);
  for (const task of waiting) wake(state, job, task, 1);
  state.touched.jobs.add(number);
}
