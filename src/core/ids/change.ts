// Gives a named job that does not run another time or priority (I4). It keeps its ids and its attempts.

import { taskState } from "../../protocol/model.ts";
import { readyChanged } from "../classes.ts";
import { stateOf } from "../columns.ts";
import type { RequestKey } from "../entry.ts";
import { isHeld } from "../flows/held.ts";
import { jobNumbered } from "../invariants.ts";
import { findKey, rememberKey } from "../jobs/keys.ts";
import {
  ensureKind,
  holdKind,
  keyByMemory,
  keysOf,
  kindNumbered,
  releaseKind,
} from "../jobs/kind-table.ts";
import { rareOf, wholeSpec, withRare } from "../jobs/kinds.ts";
import { countPhase } from "../jobs/phases.ts";
import { refuse, type Answer, type Refusal } from "../refusal.ts";
import type { Job, Kind, State } from "../state.ts";
import { freeTask } from "../tasks.ts";
import { emit, type Turn } from "../turn.ts";
import { beginDelay } from "../wall-waits.ts";
import type { JobChanged } from "./entries.ts";
import { endStepBackoffs } from "../steps/record.ts";
import { isSuspended } from "../steps/steps.ts";

export interface ChangeJobRequest {
  readonly kind: "changeJob";
  readonly job: number;
  /** A wall-clock time. One that has passed means now. */
  readonly atWall?: number | undefined;
  readonly priority?: number | undefined;
  readonly key: RequestKey | null;
}

export function changeJob(turn: Turn, request: ChangeJobRequest): Answer {
  const { state } = turn;
  const { atWall, key } = request;
  const known = key && findKey(state, key);
  if (known) return known;
  const job = state.jobs.get(request.job);
  if (job?.ended !== "" || job.stopping !== null) {
    const hint = "Retry it to run it again, or enqueue a job with another id.";
    return refuse("conflict", "The job has finished, so it cannot be changed.", { hint });
  }
  const refusal = checkChange(job) ?? (atWall === undefined ? undefined : checkTime(job));
  if (refusal) return refusal;
  const { priority = job.spec.priority } = request;
  const isSame = priority === job.spec.priority;
  const of = isSame ? job.kind.number : ensureKind(turn, { ...wholeSpec(job), priority });
  const waitMs = atWall === undefined ? null : Math.max(0, atWall - turn.wall);
  if (waitMs !== null) endStepBackoffs(turn, job, 0);
  emit(turn, { kind: "jobChanged", v: 1, job: job.number, of, waitMs, key });
  return { ok: true };
}

function checkChange({ id, spec, tasks }: Job): Refusal | undefined {
  if (spec.code.kind !== "app") {
    const hint = "Cancel it and submit it again, or submit it with a `unique` name.";
    return refuse("conflict", `Job ${id} is not a named job, so it cannot be changed.`, { hint });
  }
  // An attempt's resources are booked by the job's kind, so the kind cannot change while a worker has the job.
  if ((tasks.counts[taskState.assigned] ?? 0) + tasks.terminating === 0) return undefined;
  const hint = "Wait for its attempt to end, or cancel it.";
  return refuse("conflict", `Job ${id} is running, so it cannot be changed.`, { hint });
}

function checkTime(job: Job): Refusal | undefined {
  const only = (why: string, hint: string) =>
    refuse("conflict", `Job ${job.id} ${why}, so only its priority can be changed.`, { hint });
  if (job.tasks.count !== 1 || job.open || job.gang) {
    return only("has several tasks", "Cancel it and submit it again.");
  }
  if (isSuspended(job, 0))
    return only("is suspended", "A wait that has already started keeps its deadline.");
  if (job.parking) return only("is parked", "Release it to run it now.");
  if (isHeld(job, 0)) return only("is held after a failure", "Retry it to run it now.");
  return undefined;
}

export function applyJobChanged(state: State, entry: JobChanged): void {
  const job = jobNumbered(state, entry.job);
  if (entry.of !== job.kind.number) setKind(state, job, kindNumbered(state, entry.of));
  if (entry.waitMs !== null) setTime(state, job, entry.waitMs);
  if (entry.key !== null) rememberKey(state, entry.key, job.number);
  state.touched.jobs.add(job.number);
}

/** Its ready tasks move to the class of the new priority. */
function setKind(state: State, job: Job, kind: Kind): void {
  const before = job.kind;
  const ready = job.tasks.counts[taskState.ready] ?? 0;
  const spec = withRare(kind.spec, job.spec === before.spec ? null : rareOf(job.spec));
  readyChanged(state, job, -ready, 0);
  if (job.payloads === before.payloads) job.payloads = kind.payloads;
  countPhase(job, -1);
  // Only a raise of memory also writes these fields, so they stay read-only.
  Object.assign(job, { kind, spec, amounts: kind.amounts }, keysOf(kind, spec));
  countPhase(job, 1);
  keyByMemory(job);
  holdKind(state, kind);
  releaseKind(state, before);
  readyChanged(state, job, ready, ready);
}

/** The task waits as if the job had been enqueued with this time. A backoff ends with that. */
function setTime(state: State, job: Job, waitMs: number): void {
  const before = stateOf(job.tasks, 0);
  if (before === taskState.ready && waitMs === 0) return;
  if (before !== taskState.waiting) freeTask(state, job, 0);
  job.wakeTime = state.time + waitMs;
  countPhase(job, -1);
  job.delayMs = Math.max(0, state.wall + waitMs - job.createdWall);
  countPhase(job, 1);
  delete job.ignoresWall;
  if (waitMs > 0) beginDelay(state, job);
  else state.wakeChecks.set(job.number, 0);
}
