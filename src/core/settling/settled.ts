// Defines when a job is settled: it has ended, its attempts have stopped, and all of its children and undos are
// settled (F11). Successors, retries, ordered keys, cleanup and retention all ask this file. track.ts maintains the index.
//
// A failed undo has ended, so it blocks no other job. But its work is still owed, and a retry of it makes its
// original unsettled again. A job that is unsettled, or has a failed undo in or below it, is called outstanding.

import { taskState } from "../../protocol/model.ts";
import { stateOf } from "../columns.ts";
import { jobNumbered, present } from "../invariants.ts";
import { isPacked } from "../packing/scanned.ts";
import type { Job, JobSettings, ScannedJob, State } from "../state.ts";
import { nothing, undosIn } from "../steps/steps.ts";
import { hasPendingUndo, hasUndo, mayChildHaveUndo, owesUndo } from "../undos/status.ts";

export function isSettled(state: State, job: Job): boolean {
  if (job.ended === "" || job.tasks.terminating > 0 || hasPendingUndo(job)) return false;
  // A batch that restarts passes its input to the function again (R10).
  if (state.batching.byJob.has(job.number)) return false;
  for (const number of state.outstanding.get(job.id) ?? nothing) {
    const below = state.jobs.ifUnpacked(number);
    if (!below || !isSettled(state, below)) return false;
  }
  return true;
}

/** An outstanding job stays in the state, so the archive cannot prune it. */
export function isOutstanding({ outstanding, batching }: State, job: Job): boolean {
  if (job.spec.batch && batching.byJob.has(job.number)) return true;
  if (job.ended === "" || job.tasks.terminating > 0 || owesUndo(job)) return true;
  return outstanding.size > 0 && outstanding.has(job.id);
}

/**
 * Returns a job, this one or one below it, that has not ended or still owes an undo. Cleanup and retention must spare
 * this one meanwhile. An attempt that is only being stopped does not count, because a deletion waits for it anyway.
 */
export function unfinishedIn(state: State, job: Job): Job | undefined {
  return firstIn(state, job, (one) => one.ended === "" || owesUndo(one), outstandingBelow);
}

/** Returns a job, this one or one below it, with an undo that has not succeeded. That rules out a retry (Q19). */
export function owingIn(state: State, job: Job): Job | undefined {
  return firstIn(state, job, owesUndo);
}

/** Returns a job, this one or one below it, whose undo has failed or was cancelled. */
export function failedUndoIn(state: State, job: Job): Job | undefined {
  return firstIn(state, job, (one) => undosIn(one, "failed") > 0);
}

function firstIn(
  state: State,
  job: Job,
  fits: (job: Job) => boolean,
  jobsBelow = unpackedBelow,
): Job | undefined {
  if (fits(job)) return job;
  for (const below of jobsBelow(state, job)) {
    const found = firstIn(state, below, fits, jobsBelow);
    if (found) return found;
  }
  return undefined;
}

/**
 * For a job that has ended or is being stopped: returns the job, itself or one below it, whose undo a successor must
 * wait for (F12). Of everything that keeps a job unsettled, only such an undo could reverse the successor's work.
 */
export function undoingIn(state: State, job: Job): Job | undefined {
  return job.ended === "succeeded" ? undefined : firstUndoing(state, job);
}

function firstUndoing(state: State, job: Job): Job | undefined {
  if (hasPendingUndo(job) || (job.ended === "" && hasUndo(state, job))) return job;
  // The end of each child repeats this search, so it reads only the rows that it needs.
  const mayBePacked = state.jobs.packedCount > 0 && mayChildHaveUndo(state);
  for (const below of (mayBePacked ? scanBelow : unpackedBelow)(state, job)) {
    if (isLeftRunning(below, job) || (isPacked(below) && !hasUndo(state, below))) continue;
    const found = firstUndoing(state, jobNumbered(state, below.number));
    if (found) return found;
  }
  return undefined;
}

/** Any other unfinished child of such a parent is about to be cancelled (F3). */
export function isLeftRunning({ ended, spec: { childOf } }: ScannedJob, parent: Job): boolean {
  if (ended !== "" || !childOf) return false;
  return stateOf(parent.tasks, childOf.task) === taskState.succeeded;
}

/** The job's outstanding children and undos. Their order differs after a snapshot is loaded. */
export function outstandingBelow(state: State, { id }: Job): Iterable<Job> {
  const numbers = state.outstanding.get(id);
  return numbers ? jobsNumbered(state, numbers) : nothing;
}

/** Those that are not packed. A packed job has not ended, and has no children and no undo. */
export function* unpackedBelow(state: State, { id }: Job): Iterable<Job> {
  for (const number of state.outstanding.get(id) ?? nothing) {
    const job = state.jobs.ifUnpacked(number);
    if (job) yield job;
  }
}

/** All of them, as they are stored. */
export function* scanBelow(state: State, { id }: Job): Iterable<ScannedJob> {
  for (const number of state.outstanding.get(id) ?? nothing)
    yield present(state.jobs.peek(number), "an outstanding job");
}

function* jobsNumbered(state: State, numbers: Iterable<number>): Generator<Job> {
  for (const number of numbers) yield jobNumbered(state, number);
}

/** The id of a child's parent, or of the job that an undo reverses. */
export function idAbove({ childOf, undoOf }: JobSettings): string | undefined {
  return (childOf ?? undoOf)?.job;
}

export function jobAbove({ jobs, jobNumbers }: State, spec: JobSettings): Job | undefined {
  const id = idAbove(spec);
  return id === undefined ? undefined : jobs.get(jobNumbers.get(id) ?? 0);
}

/** All jobs above this one that are in the state, nearest first. */
export function jobsAbove(state: State, spec: JobSettings): Job[] {
  const all: Job[] = [];
  for (let job = jobAbove(state, spec); job; job = jobAbove(state, job.spec)) all.push(job);
  return all;
}
