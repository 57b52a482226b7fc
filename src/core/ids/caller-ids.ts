// The ids that callers give to named jobs (I1). The state knows only those of its own jobs. The leader asks the
// archive for the others before it submits, and that answer holds only in the term in which it was given.

import type { Effect } from "../effect.ts";
import type { SubmitRequest } from "../jobs/create.ts";
import { checkLevel, safetyLevel } from "../masters/feature-level.ts";
import { refuse, type Answer, type Refusal } from "../refusal.ts";
import type { Job, State } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import type { Enqueued, JobRetried } from "./entries.ts";

/** Changes nothing. Like any request, it waits for an election, or is sent to the leader. */
export interface MayEnqueueRequest {
  readonly kind: "mayEnqueue";
}

export function mayEnqueue(state: State): Answer {
  return checkNamedLevel(state) ?? { ok: true };
}

export function checkNamedLevel(state: State): Refusal | undefined {
  return checkLevel(state, safetyLevel, "named jobs");
}

export function jobOfCaller(state: State, task: string, id: string): Job | undefined {
  const number = state.callerIds.get(task)?.get(id);
  return number === undefined ? undefined : state.jobs.get(number);
}

type Submitted = Answer<{ job: number; isNew: boolean; skipped?: true }>;

/** Decides an enqueue. `submitJob` decides it as an ordinary submit, once its id is known to be free. */
export function enqueue(
  turn: Turn,
  request: SubmitRequest,
  { callerId, term, atWall, retries }: Enqueued,
  submitJob: (turn: Turn, request: SubmitRequest) => Submitted,
): Submitted {
  const { state } = turn;
  const { spec, id } = request;
  const tooOld = checkNamedLevel(state);
  if (tooOld) return tooOld;
  if (term !== turn.term) {
    return refuse("stalled", "The leader changed while the id was looked up.", { retryAfter: 1 });
  }
  if (retries !== undefined && state.deleting.has(retries)) {
    return refuse("not_found", "The job was deleted, so it cannot be retried.");
  }
  const known = jobOfCaller(state, spec.task, callerId);
  if (known && known.number !== retries) return { ok: true, job: known.number, isNew: false };
  const delayMs = atWall === undefined ? spec.delayMs : Math.max(0, atWall - turn.wall);
  const timed = delayMs === spec.delayMs ? request : { ...request, spec: { ...spec, delayMs } };
  const answer = submitJob(turn, timed);
  if (retries !== undefined && answer.ok && answer.isNew) {
    emit(turn, { kind: "jobRetried", v: 1, job: retries, by: id });
  }
  return answer;
}

export function applyJobRetried(state: State, entry: JobRetried, effects: Effect[]): void {
  const job = state.jobs.get(entry.job);
  if (job) {
    job.retriedBy = entry.by;
    state.touched.jobs.add(job.number);
  }
  effects.push({ kind: "retried", job: entry.job, by: entry.by });
}

/** Called when a job enters the state. A retry takes the id over. */
export function holdCallerId({ callerIds, deleting }: State, job: Job): void {
  if (job.callerId === "" || job.retriedBy !== undefined || deleting.has(job.number)) return;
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
