// The map from the ids that callers give to the named jobs in the state (I1).

import type { Job, State } from "../state.ts";

export function jobOfCaller(state: State, task: string, id: string): Job | undefined {
  const number = state.callerIds.get(task)?.get(id);
  return number === undefined ? undefined : state.jobs.get(number);
}

/** Called when a job enters the state. A retry takes the id over, and so does a job with `reuseId`. */
export function holdCallerId({ callerIds, deleting }: State, job: Job): void {
  if (job.callerId === "" || (job.retriedBy ?? job.idReusedBy) || deleting.has(job.number)) return;
  const ofTask = callerIds.get(job.spec.task);
  if (ofTask) ofTask.set(job.callerId, job.number);
  else callerIds.set(job.spec.task, new Map([[job.callerId, job.number]]));
}

/** Called when a job is deleted, or leaves the state. */
export function dropCallerId({ callerIds }: State, job: Job): void {
  if (job.callerId === "") return;
  const ofTask = callerIds.get(job.spec.task);
  if (ofTask?.get(job.callerId) !== job.number) return;
  ofTask.delete(job.callerId);
  if (ofTask.size === 0) callerIds.delete(job.spec.task);
}
