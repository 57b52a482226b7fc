// Assigns consecutive ready tasks of one job to the worker that placement has chosen.

import { taskState } from "../../protocol/model.ts";
import { attemptOf, firstReady } from "../columns.ts";
import {
  firstUnsuspected,
  isSuspect,
  runWithoutSuspects,
  waitsAsSuspect,
} from "../hosted/suspects.ts";
import { assignBatch } from "../batching/assign.ts";
import type { Job } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { isIsolated } from "../workers/suspects.ts";
import type { Choice } from "./choose.ts";
import { chargesOfStart, usesOf } from "../call-limits/charges.ts";
import { declaredCharges, takeLimits } from "../call-limits/take.ts";

export interface Run extends Pick<Choice, "worker" | "count" | "isProbe"> {
  readonly job: Job;
  readonly task: number;
}

/** A job's suspects start after its other ready tasks. */
export function nextTask(job: Job): number {
  const first = firstReady(job.tasks);
  return job.suspects && !waitsAsSuspect(job) ? firstUnsuspected(job) : first;
}

/** Replaces each of these ready tasks that isolate.ts assigns with the next one that it does not, if there is any. */
export function pastIsolated(job: Job, heads: readonly number[]): number[] {
  const { state, count } = job.tasks;
  return heads.flatMap((head) => {
    const isSkipped = (task: number) =>
      isIsolated(job, task) || isSuspect(job, task) !== isSuspect(job, head);
    let task = head;
    while (task >= 0 && isSkipped(task)) task = state.indexOf(taskState.ready, task + 1);
    return task >= 0 && task < count ? [task] : [];
  });
}

/** Returns the number of tasks that it has assigned. */
export function assignRun(turn: Turn, run: Run): number {
  const { job, task: first, worker } = run;
  const charges = usesOf(turn.state, job.spec) && declaredCharges(turn, job, first);
  // Each task has costs and keys of its own.
  const most = (charges ?? job.spec.batch) ? 1 : run.count;
  const count = job.suspects ? runWithoutSuspects(job, first, most) : most;
  worker.assignedElsewhere = 0;
  if (run.isProbe)
    emit(turn, { kind: "workerProbed", v: 1, job: job.number, worker: worker.number });
  const members = job.spec.batch ? assignBatch(turn, run, charges) : 0;
  if (members > 0) return members;
  emit(turn, {
    kind: "assigned",
    v: 1,
    job: job.number,
    first,
    count,
    attempt: attemptOf(job.tasks, first) + 1,
    worker: worker.number,
  });
  if (charges)
    takeLimits(turn, job, first, job.spec.batch ? chargesOfStart(turn.state, job, first) : charges);
  return count;
}
