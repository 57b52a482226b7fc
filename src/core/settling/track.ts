// Maintains the indexes that depend on whether jobs are settled, and schedules a recheck of the jobs that were waiting
// for a job to settle.

import { noteUpstream } from "../jobs/phases.ts";
import { setMember } from "../lean.ts";
import { jobNumbered } from "../invariants.ts";
import { isPacked } from "../packing/scanned.ts";
import type { Job, ScannedJob, State } from "../state.ts";
import { waitQueueOf, turnOf, updateWaitQueue } from "./ordered-keys.ts";
import { idAbove, isOutstanding, unpackedBelow } from "./settled.ts";
import { dropPredecessor, indexPredecessor, isPredecessor } from "./successors.ts";

/**
 * Whether other jobs must be notified when this job settles, whatever its outcome: the job above it, or jobs with its
 * ordered key.
 */
export function isLinked({ spec }: Job): boolean {
  return (spec.childOf ?? spec.undoOf) !== undefined || spec.concurrency?.hold === true;
}

/** Called when a linked job is added. */
export function trackNew(state: State, job: Job): void {
  linkAbove(state, job, true);
  if (job.spec.concurrency?.hold) updateWaitQueue(state, job);
}

/** Called when an ended job, or one below it, has changed. Use `noteSettling`, which also covers the jobs above it. */
export function trackEnded(state: State, job: Job): void {
  linkAbove(state, job, isOutstanding(state, job));
  if (job.spec.concurrency?.hold) changeWaitQueue(state, job, updateWaitQueue);
  if (job.ended === "succeeded") return;
  const wasPredecessor = isPredecessor(state, job);
  indexPredecessor(state, job);
  if (!wasPredecessor && !isPredecessor(state, job)) return;
  for (const dependent of job.dependents) recheck(state, jobNumbered(state, dependent));
}

/** Called when an outstanding job retires, which only leaders before 0.9.0 allow. */
export function untrack(state: State, job: Job): void {
  linkAbove(state, job, false);
  dropPredecessor(state, job);
}

/** Called when all jobs of a snapshot are loaded, and the packed children are linked. */
export function deriveSettling(state: State): void {
  if ([...state.kinds.byNumber.values()].some(({ spec }) => spec.concurrency?.hold)) {
    for (const job of state.jobs.scan())
      if (isPacked(job) && job.kind.spec.concurrency?.hold) updateWaitQueue(state, job.toJob());
  }
  const jobs = [...state.jobs.unpacked()];
  // A job is younger than those above it, which depend on whether it is outstanding.
  for (const job of jobs.toReversed()) linkAbove(state, job, isOutstanding(state, job));
  for (const job of jobs) {
    updateWaitQueue(state, job);
    indexPredecessor(state, job);
  }
  for (const job of jobs) noteUpstream(state, job);
}

export function linkAbove({ outstanding }: State, job: ScannedJob, isMember: boolean): void {
  const id = idAbove(job.spec);
  if (id !== undefined) setMember(outstanding, id, job.number, isMember);
}

/** Applies a change to the wait queue of the job's key, and hands the key to the next job if it is free. */
export function changeWaitQueue(state: State, job: Job, change: typeof updateWaitQueue): void {
  const before = turnOf(waitQueueOf(state, job));
  change(state, job);
  const after = turnOf(waitQueueOf(state, job));
  if (before === after) return;
  if (before) noteUpstream(state, before);
  if (after) recheck(state, after);
}

/** Schedules a recheck of the job. If the job has ended, the recheck is for an undo below it that was waiting. */
function recheck(state: State, job: Job): void {
  if (job.ended !== "") {
    for (const below of unpackedBelow(state, job)) recheck(state, below);
    return;
  }
  noteUpstream(state, job);
  state.wakeChecks.set(job.number, 0);
}
