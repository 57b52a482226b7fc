// The map from the ids that callers give to the named jobs in the state (I1).

import { callerKey, callerSeed } from "../packing/job-index.ts";
import { hashOfId } from "../packing/scanned.ts";
import type { Job, ScannedJob, State } from "../state.ts";

export function jobOfCaller(state: State, task: string, id: string): Job | undefined {
  const number = state.callerIds.get(callerKey(task, id));
  return number === undefined ? undefined : state.jobs.get(number);
}

/** Called when a job enters the state. A retry takes the id over, and so does a job with `reuseId`. */
export function holdCallerId({ callerIds, deleting }: State, job: ScannedJob): void {
  const hash = hashOfId(job, "callerId", callerSeed(callerIds, job.kind.spec.task));
  if (hash === undefined || (job.retriedBy ?? job.idReusedBy) || deleting.has(job.number)) return;
  callerIds.setByHash(hash, job.number);
}

/** Called when a job is deleted, or leaves the state. */
export function dropCallerId({ callerIds }: State, job: Job): void {
  if (job.callerId === "") return;
  const key = callerKey(job.spec.task, job.callerId);
  callerIds.delete(key, job.number);
}
