// Keeps a gang's record and its derived data consistent with its job when it reserves workers, ends, or is loaded from a
// snapshot.

import type { WorkerNumber } from "../../protocol/ids.ts";
import { copyAs } from "../arrays.ts";
import type { Effect } from "../effect.ts";
import type { Job, State } from "../state.ts";
import { endedAttempt, gangOf, takeEnds } from "./ends.ts";

/** Makes this gang the one that reserves. Its class must have ready tasks. */
export function reserveFor(state: State, job: Job, workers: readonly WorkerNumber[]): void {
  const own = state.classes.get(job.classKey);
  gangOf(job).reserved = workers;
  state.gangs.reserving = job.number;
  if (own) for (const worker of workers) state.reserved.set(worker, own);
}

/** Gives up the gang's reservation, if it has one. A service may have taken some of its workers. */
export function unreserve(state: State, job: Job): void {
  const gang = gangOf(job);
  if (gang.reserved === null) return;
  for (const worker of gang.reserved) {
    if (state.reserved.get(worker)?.key === job.classKey) state.reserved.delete(worker);
  }
  gang.reserved = null;
  state.gangs.reserving = 0;
  state.touched.jobs.add(job.number);
}

/** A gang that is cancelled in the middle of a round keeps the attempts that had ended, with their logs. */
export function gangEnded(state: State, job: Job, effects: Effect[]): void {
  unreserve(state, job);
  for (const end of takeEnds(state, job)) effects.push(endedAttempt(job, end, false));
}

/** Call this after the job's class has been rebuilt, and before the classes get their reservations back. */
export function deriveGang(state: State, job: Job): void {
  const gang = gangOf(job);
  // The values are views into the snapshot, which must not stay in memory.
  gang.ends = gang.ends.map((end) => ({ ...end, value: copyAs(Uint8Array, end.value) }));
  if (gang.reserved !== null) reserveFor(state, job, gang.reserved);
}
