// A small job has ended before its own run time is known, so it is sent ahead by the run time of its kind (W12).
// That is a guess about independent jobs. This file bounds what a wrong guess costs.

import { limits } from "../../protocol/limits.ts";
import { taskState } from "../../protocol/model.ts";
import { stateOf, workerOf } from "../columns.ts";
import type { Job, Kind, State, Worker } from "../state.ts";

/** A larger job soon has its own measured run time, and its tasks often differ from those of earlier jobs. */
const smallTasksMax = 64;
/** Fewer runs are too small a sample, and so few jobs gain nothing from being sent ahead. */
const kindRunsMin = 16;

/** Whether the job is measured by its kind. A job's own runs count once they prove four times slower. */
export function goesByKind(job: Job): boolean {
  const { kind } = job;
  if (job.tasks.count > smallTasksMax || kind.runCount < kindRunsMin || kind.sleeps) return false;
  // A queue timeout ends at the first assignment, so it would not cover the time that an attempt waits on its worker.
  if (job.spec.timeouts.queuedMs > 0 || job.runCount >= kind.runCount) return false;
  return job.runCount === 0 || job.runMicros * kind.runCount <= 4 * kind.runMicros * job.runCount;
}

export function measureOf(job: Job): Pick<Kind, "runMicros" | "runCount"> {
  return goesByKind(job) ? job.kind : job;
}

/** Counts attempts that have ended on the worker, in periods of `aheadMs`. */
export function noteEnds({ ends }: Worker, time: number, count: number): void {
  const period = Math.floor(time / limits.aheadMs);
  if (period !== ends.period) {
    ends.before = period === ends.period + 1 ? ends.count : 0;
    ends.count = 0;
    ends.period = period;
  }
  ends.count += count;
  ends.stalled = false;
}

/** The window of a worker on which no attempt has ended recently. */
const windowMin = 64;

/**
 * How many attempts of small jobs may be sent ahead to the worker. The measured run time excludes per-job overhead and
 * load on the machine, so the window also follows the worker's recent throughput.
 */
export function smallWindow({ ends }: Worker, time: number): number {
  if (ends.stalled) return 0;
  const age = Math.floor(time / limits.aheadMs) - ends.period;
  const ended = age > 1 ? 0 : Math.max(ends.count, age === 0 ? ends.before : 0);
  return Math.max(windowMin, 3 * ended);
}

/** The cluster time at which the first small job ahead on the worker was assigned, or Infinity. */
export function smallAheadSince(state: State, worker: Worker): number {
  for (const run of worker.ahead) {
    const job = state.jobs.get(run.job);
    if (!job || !goesByKind(job)) continue;
    const since = assignedLast(job, worker);
    if (since !== undefined) return since;
  }
  return Infinity;
}

/** Those attempts of a job that are ahead were assigned last. */
function assignedLast({ tasks, createdTime }: Job, worker: Worker): number | undefined {
  let last = -1;
  for (let task = 0; task < tasks.count; task++) {
    const isThere =
      stateOf(tasks, task) === taskState.assigned && workerOf(tasks, task) === worker.number;
    if (isThere) last = Math.max(last, tasks.run?.since[task] ?? 0);
  }
  return last < 0 ? undefined : createdTime + last;
}
