// Ends a job once it is closed and all its tasks have ended, and later retires it from the state (A2).

import { taskState } from "../../protocol/model.ts";
import {
  bytesOfPart,
  bytesPerLack,
  bytesPerLaterRetries,
  bytesPerSuspect,
  isEnded,
  unended,
  bytesOfColumns,
  bytesOfJob,
} from "../columns.ts";
import { forgetHash } from "../digest.ts";
import type { Effect } from "../effect.ts";
import type { Retired } from "../entry.ts";
import { countConcurrencyKey, countJob } from "../footprint.ts";
import { present, broken, jobNumbered } from "../invariants.ts";
import { familyAbove } from "../flows/families.ts";
import { childEnded } from "../flows/sleep.ts";
import { dropUnique } from "../flows/unique.ts";
import { removeJobFrom, withJob } from "../lean.ts";
import { dropKeyUse } from "../rates/key-limits.ts";
import { gangEnded } from "../gangs/life.ts";
import { noteRunEnded } from "../schedules/runs.ts";
import type { Job, State } from "../state.ts";
import { sumDependent, sumKey } from "../sums.ts";
import { releaseKind } from "./kind-table.ts";
import { keepForArchive } from "../data/payloads.ts";
import { countPhase, noteUpstream } from "./phases.ts";
import { noteUnderway } from "./underway.ts";
import { dropCallerId } from "../ids/caller-ids.ts";
import { forgetCommand, removeRetired } from "../deletion/deleted.ts";
import { dropReader } from "../deletion/readers.ts";
import { noteJobForHooks } from "../hooks/occurrences.ts";
import { invokedEnded } from "../steps/append.ts";
import { setUndo } from "../steps/hold.ts";
import { forgetUndo } from "../undos/due.ts";
import { isUnwinding, originalOf, owesUndo } from "../undos/status.ts";
import { isOutstanding, jobAbove } from "../settling/settled.ts";
import { isLinked, trackEnded, untrack } from "../settling/track.ts";
import { stopFailing } from "../undos/failing.ts";

/** Must be called when applying any entry that can end a job's last task. */
export function endJobIfDone(
  state: State,
  job: Job,
  effects: Effect[],
  { lastOutcomes, firesHooks = true }: { lastOutcomes?: Uint8Array; firesHooks?: boolean } = {},
): void {
  if (job.ended !== "" || job.open || unended(job) > 0) return;
  const { counts } = job.tasks;
  countPhase(job, -1);
  if ((counts[taskState.failed] ?? 0) > 0) job.ended = "failed";
  else if ((counts[taskState.cancelled] ?? 0) > 0 || job.stopping !== null) job.ended = "cancelled";
  else job.ended = "succeeded";
  job.endedTime = state.time;
  job.endedWall = state.wall;
  noteUnderway(state, job);
  state.finished.add(job.number);
  state.finishedTasks += job.tasks.count;
  state.wakeChecks.delete(job.number);
  state.sweeping.delete(job.number);
  if (job.outgrown) state.outgrown.delete(job);
  present(state.queues.get(job.spec.queue), "queue").jobs--;
  for (const dependent of job.dependents) {
    state.wakeChecks.set(dependent, 0);
    noteUpstream(state, jobNumbered(state, dependent));
  }
  for (const upstream of [...job.waitsFor, ...job.pairedWith]) {
    const other = state.jobs.get(upstream);
    if (other) dropDependent(state, other, job);
  }
  // An undo reads the same input, which may refer to the results of other jobs.
  if (job.spec.after.length > 0 && !owesUndo(job)) dropReader(state, job);
  if (job.spec.undoOf) undoEnded(state, job, job.spec.undoOf.task);
  if (job.gang) gangEnded(state, job, effects);
  noteSettling(state, job);
  if (job.spec.concurrency) {
    dropKeyUse(state, job.spec, job.spec.concurrency);
    dropKeyIfUnused(state, job);
  }
  if (job.spec.scheduled) noteRunEnded(state, job, effects, lastOutcomes);
  if (firesHooks && state.hooks.size > 0) noteJobForHooks(state, job, job.ended);
  if (job.spec.childOf) childEnded(state, job, effects);
  if (job.spec.childOf) invokedEnded(state, job, effects);
  if (job.spec.unique !== undefined) dropUnique(state, job);
  state.touched.jobs.add(job.number);
  effects.push({ kind: "jobEnded", job: job.number });
}

export function addDependent(state: State, upstream: Job, { number }: Job): void {
  if (!upstream.dependents.has(number)) sumDependent(upstream, number, 1);
  upstream.dependents = withJob(upstream.dependents, number);
  state.touched.jobs.add(upstream.number);
  noteRetirable(state, upstream);
}

export function dropDependent(state: State, upstream: Job, { number }: Job): void {
  if (!removeJobFrom(upstream.dependents, number)) return;
  removeJobFrom(upstream.paired, number);
  sumDependent(upstream, number, -1);
  state.touched.jobs.add(upstream.number);
  noteRetirable(state, upstream);
}

function undoEnded(state: State, undo: Job, task: number): void {
  stopFailing(state, undo);
  const original = originalOf(state, undo);
  if (!original) return;
  if (undo.ended === "succeeded") forgetUndo(state, original, task);
  else setUndo(state, original, task, { kind: "failed", job: undo.number });
}

/** Called when an attempt that outlived its task is over: the job and its key may now be removable. */
export function dropIfUnused(state: State, job: Job): void {
  if (job.ended === "") return;
  dropKeyIfUnused(state, job);
  noteSettling(state, job);
}

/** A concurrency key outlives its last job while the attempt of an ended task still holds it. */
function dropKeyIfUnused(state: State, job: Job): void {
  const key = job.spec.concurrency?.key;
  if (key === undefined) return;
  const use = state.concurrency.get(key);
  if (!use || use.jobs > 0 || use.active > 0) return;
  sumKey(state, key, use, -1);
  state.concurrency.delete(key);
  countConcurrencyKey(state, key, -1);
}

/** A finished job can be retired once it holds no amounts, no unfinished job depends on it, and it is in no family. */
function isRetirable(state: State, job: Job): boolean {
  if (job.ended === "" || job.tasks.terminating > 0 || job.dependents.size > 0) return false;
  // An undo that has not succeeded needs both jobs, so that it can be retried (Q19).
  if (owesUndo(job) || job.flow?.families.size) return false;
  return !isLinked(job) || !(originalOf(state, job) ?? familyAbove(state, job));
}

/** Call whenever `isRetirable` may have changed. It can turn false again: a new job may depend on this one. */
export function noteRetirable(state: State, job: Job | undefined): void {
  if (!job) return;
  // `applyRetired` cannot assert the second condition, because leaders before 0.9.0 did not check it.
  if (isRetirable(state, job) && !isOutstanding(state, job)) state.retirable.add(job.number);
  else state.retirable.delete(job.number);
  if (job.spec.childOf && mayLeaveEnded(state, job)) state.rested.add(job);
}

/** Call whenever an ended job may have become settled or unsettled, which also affects the ended jobs above it. */
export function noteSettling(state: State, job: Job | undefined): void {
  if (!job || job.ended === "") return;
  if (job.ended !== "succeeded" || isLinked(job)) {
    trackEnded(state, job);
    // Ancestors come first, because they have usually ended earlier, and jobs retire in this order.
    noteSettling(state, jobAbove(state, job.spec));
  }
  noteRetirable(state, job);
}

/** Whether the child has come to rest in the family of a task that has ended. */
export function mayLeaveEnded(state: State, child: Job): boolean {
  const family = child.ended !== "" && !isUnwinding(state, child) && familyAbove(state, child);
  return family ? isEnded(jobNumbered(state, family.job).tasks, family.task) : false;
}

export function applyRetired(state: State, entry: Retired, effects: Effect[]): void {
  const job = jobNumbered(state, entry.job);
  if (!isRetirable(state, job)) broken(`job ${job.id} cannot be retired`);
  effects.push({ kind: "retired", job: job.number });
  if (isOutstanding(state, job)) {
    untrack(state, job);
    noteSettling(state, jobAbove(state, job.spec));
  }
  keepForArchive(state, job);
  releaseKind(state, job.kind);
  state.finished.delete(job.number);
  state.retirable.delete(job.number);
  state.finishedTasks -= job.tasks.count;
  state.jobs.delete(job.number);
  state.jobNumbers.delete(job.id, job.number);
  dropCallerId(state, job);
  state.bytes -= bytesOfJob(job) + bytesOfColumns(job);
  state.bytes -= (job.data?.lacks.size ?? 0) * bytesPerLack;
  state.bytes -= (job.suspects?.size ?? 0) * bytesPerSuspect;
  state.bytes -= (job.laterRetries?.size ?? 0) * bytesPerLaterRetries;
  for (const part of job.parts) state.bytes -= bytesOfPart(part);
  countJob(state, job, -1);
  forgetHash(state, job);
  if (!state.deleting.delete(job.number)) return;
  removeRetired(state, job.number, effects);
  forgetCommand(state, job.kind);
}
