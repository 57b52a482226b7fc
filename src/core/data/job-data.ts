// Remembers which jobs read or return blobs, and which of their tasks lack one. A job without blobs has no such
// record, so it costs nothing, and its digest and snapshot are those of earlier feature levels.

import { taskState } from "../../protocol/model.ts";
import { attemptOf, bytesPerLack, stateOf } from "../columns.ts";
import type { Job, JobData, MissingInput, State } from "../state.ts";
import { sumLack } from "../sums.ts";

/** Returns the job's record, which is created on first use. Only `apply` may call this. */
export function dataOf(state: State, job: Job): JobData {
  state.touched.jobs.add(job.number);
  return (job.data ??= { namesBlobs: false, lastBlob: "", lacks: new Map() });
}

/** A job that follows one which returns blobs is assumed to read them, because inputs are never parsed (K2). */
export function inheritData(state: State, job: Job): void {
  if (job.data !== null) return;
  for (const { job: id } of job.spec.after) {
    if (state.jobs.get(state.jobNumbers.get(id) ?? 0)?.data?.lastBlob) dataOf(state, job);
  }
}

/** How many attempts of the task will have lacked this payload, if one more does. */
export function timesLacked(job: Job, task: number, hash: string): number {
  const before = job.data?.lacks.get(task);
  return before?.hash === hash ? before.times + 1 : 1;
}

export function noteLack(state: State, job: Job, task: number, lack: MissingInput): void {
  const { lacks } = dataOf(state, job);
  const before = lacks.get(task);
  if (before) sumLack(job, task, before, -1);
  else state.bytes += bytesPerLack;
  lacks.set(task, lack);
  sumLack(job, task, lack, 1);
}

/** The payload that the task waits for, if any. It is "" if the worker did not say which one it lacked. */
export function lackedBy(job: Job, task: number): string | undefined {
  const lack = job.data?.lacks.get(task);
  if (stateOf(job.tasks, task) !== taskState.backoff) return undefined;
  return lack?.attempt === attemptOf(job.tasks, task) ? lack.hash : undefined;
}
