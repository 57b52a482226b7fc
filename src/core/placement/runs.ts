// Assigns consecutive ready tasks of one job to the worker that placement has chosen.

import { attemptOf, firstReady } from "../columns.ts";
import { firstUnsuspected, runWithoutSuspects, waitsAsSuspect } from "../hosted/suspects.ts";
import type { Job } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import type { Choice } from "./choose.ts";

export interface Run extends Pick<Choice, "worker" | "count" | "isProbe"> {
  readonly job: Job;
  readonly task: number;
}

/** A job's suspects start after its other ready tasks. */
export function nextTask(job: Job): number {
  const first = firstReady(job.tasks);
  return job.suspects && !waitsAsSuspect(job) ? firstUnsuspected(job) : first;
}

/** Returns the number of tasks that it has assigned. */
export function assignRun(turn: Turn, run: Run): number {
  const { job, task: first, worker } = run;
  const count = job.suspects ? runWithoutSuspects(job, first, run.count) : run.count;
  worker.assignedElsewhere = 0;
  if (run.isProbe)
    emit(turn, { kind: "workerProbed", v: 1, job: job.number, worker: worker.number });
  emit(turn, {
    kind: "assigned",
    v: 1,
    job: job.number,
    first,
    count,
    attempt: attemptOf(job.tasks, first) + 1,
    worker: worker.number,
  });
  return count;
}
