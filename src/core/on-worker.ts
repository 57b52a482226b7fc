// Indexes the task ranges assigned to each worker, so that finding a worker's tasks does not scan whole jobs.
// The columns remain the source of truth: a range may include tasks that have since left the worker. The
// index is compacted when those are the majority, so its size stays proportional to the worker's tasks.

import { taskState } from "../protocol/model.ts";
import { isDrillWorker } from "../protocol/model/drills.ts";
import type { JobNumber } from "../protocol/ids.ts";
import { isTerminating, stateOf, workerOf } from "./columns.ts";
import type { Columns, Job, State, TaskRange, Worker } from "./state.ts";

/** The number of stale tasks that is always tolerated before compacting. */
const slack = 1_024;

/** Adds a range that has been assigned to the worker and booked there. */
export function addTasksOn(state: State, worker: Worker, range: TaskRange): void {
  append(worker.ranges, range.job, range.first, range.count);
  worker.ranged += range.count;
  if (
    worker.ranged <=
    2 * (worker.activeCount + worker.aheadCount + state.batching.running) + slack
  )
    return;
  worker.ranges = tasksOn(state, worker);
  worker.ranged = worker.ranges.reduce((sum, { count }) => sum + count, 0);
}

export function clearTasksOn(worker: Worker): void {
  worker.ranges = [];
  worker.ranged = 0;
}

/** Rebuilds the index from the job's columns after a snapshot is loaded. */
export function deriveTasksOn(state: State, job: Job): void {
  const { counts, terminating, count } = job.tasks;
  if ((counts[taskState.assigned] ?? 0) + terminating === 0) return;
  for (let task = 0; task < count; task++) {
    if (!isOnAny(job.tasks, task)) continue;
    const worker = state.workers.get(workerOf(job.tasks, task));
    if (!worker) continue;
    append(worker.ranges, job.number, task, 1);
    worker.ranged++;
  }
}

/** The worker's assigned and terminating tasks, sorted by job and task, without duplicates. */
export function tasksOn(state: State, worker: Worker): TaskRange[] {
  const exact: TaskRange[] = [];
  let number = 0;
  let past = 0;
  for (const range of worker.ranges.toSorted(byTask)) {
    const job = state.jobs.get(range.job);
    if (!job) continue;
    if (range.job !== number) past = 0;
    number = range.job;
    const over = range.first + range.count;
    for (let task = Math.max(past, range.first); task < over; task++) {
      if (workerOf(job.tasks, task) !== worker.number || !isOnAny(job.tasks, task)) continue;
      append(exact, number, task, 1);
    }
    past = Math.max(past, over);
  }
  return exact;
}

export function isOnAny(tasks: Columns, task: number): boolean {
  return stateOf(tasks, task) === taskState.assigned || isTerminating(tasks, task);
}

function byTask(a: TaskRange, b: TaskRange): number {
  return a.job === b.job ? a.first - b.first : a.job - b.job;
}

function append(ranges: TaskRange[], job: JobNumber, first: number, count: number): void {
  const last = ranges[ranges.length - 1];
  if (last?.job === job && last.first + last.count === first) last.count += count;
  else ranges.push({ job, first, count });
}

/** All workers except those of drills, whose silence or loss says nothing about the cluster (X26). */
export function regularWorkers(state: State): Worker[] {
  return [...state.workers.values()].filter(({ info }) => !isDrillWorker(info.id));
}
