// Tracks the undos that are failing but still being retried, and keeps their failures from ending them (Q20).
// The start of the failures is part of the state, so a restart or a failover does not reset it.
// The failures and the progress of a job below an undo count as the undo's, because it holds its key while it waits.

import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { isInterrupted, type StepRecord } from "../../protocol/model/steps.ts";
import { hasUnlimitedAttempts } from "../apps/policy.ts";
import type { AttemptFailed } from "../entry.ts";
import { parentOf } from "../flows/families.ts";
import { clearHostLosses } from "../hosted/suspects.ts";
import { noDeaths } from "../lean.ts";
import { tracksFailingUndos } from "../masters/old-rules.ts";
import type { Job, State } from "../state.ts";
import { stepBackoffsOf } from "../steps/backoffs.ts";
import { stepsOf } from "../steps/steps.ts";

/** Called when an attempt has ended without an outcome, while its task is still assigned. */
export function noteUndoAttempt(state: State, job: Job, entry: AttemptFailed): void {
  if (!tracksFailingUndos(state)) return;
  if (entry.reason === endReasons.suspended.code) {
    // A sleep or a wait for an event is deliberate, but a child or a step beside it may be failing.
    if (!waitsForChild(job, entry.task) && stepBackoffsOf(job, entry.task).length === 0)
      noteUndoProgress(state, job);
    return;
  }
  // A parked undo is no longer being retried, and has an alert of its own.
  if (entry.reason === endReasons.parked.code) return noteUndoProgress(state, job);
  if (!entry.charged && entry.reason !== endReasons.retryLater.code) return;
  const undo = undoAtOrAbove(state, job);
  if (!undo) return;
  undo.failingSince ??= state.time;
  state.touched.jobs.add(undo.number);
  indexFailing(state, undo);
  if (!hasUnlimitedAttempts(state, job)) return;
  // Its worker has survived this attempt. Otherwise unrelated crashes would add up to poison during a long outage.
  job.deaths = noDeaths;
  clearHostLosses(state, job, entry.task);
}

/** Called when a task of the job has finished a step, has succeeded or is deliberately suspended. */
export function noteUndoProgress(state: State, job: Job): void {
  if (state.failingUndos.size === 0) return;
  const undo = undoAtOrAbove(state, job);
  if (!undo) return;
  // Each failing attempt may run a child that succeeds. Only an invoked child runs once.
  const isRetrying = (undo.tasks.run?.failures[0] ?? 0) > 0 && !waitsForChild(undo, 0);
  if (job === undo || !isRetrying) stopFailing(state, undo);
}

/** The nearest undo among the job and its ancestors, unless that has ended. */
function undoAtOrAbove(state: State, job: Job): Job | undefined {
  if (job.spec.undoOf) return job.ended === "" ? job : undefined;
  const parent = parentOf(state, job);
  return parent && undoAtOrAbove(state, parent);
}

function waitsForChild(job: Job, task: number): boolean {
  return stepsOf(job, task)?.waits.some(({ type }) => type === "child") ?? false;
}

/** Called when an undo has made progress or has ended. */
export function stopFailing({ failingUndos, touched }: State, undo: Job): void {
  if (undo.failingSince === undefined) return;
  delete undo.failingSince;
  touched.jobs.add(undo.number);
  const others = failingUndos.get(undo.spec.task);
  others?.delete(undo);
  if (others?.size === 0) failingUndos.delete(undo.spec.task);
}

/** Rebuilds the index after a snapshot has been loaded. */
export function deriveFailingUndos(state: State): void {
  const failing: Job[] = [];
  for (const job of state.jobs.unpacked()) if (job.failingSince !== undefined) failing.push(job);
  failing.sort((a, b) => (a.failingSince ?? 0) - (b.failingSince ?? 0));
  for (const undo of failing) indexFailing(state, undo);
}

function indexFailing({ failingUndos }: State, undo: Job): void {
  const { task } = undo.spec;
  failingUndos.set(task, (failingUndos.get(task) ?? new Set<Job>()).add(undo));
}

/**
 * Drops the records of unsuccessful tries once an undo with unlimited attempts has enough of them. They affect no
 * decision for such an undo, and every attempt would have to read them.
 */
export function withoutSurplusTries(
  state: State,
  job: Job,
  task: number,
  records: StepRecord[],
): StepRecord[] {
  if (!hasUnlimitedAttempts(state, job)) return records;
  const hasEnough =
    (job.tasks.run?.failures[task] ?? 0) >= limits.undoTriesRecordedMax ||
    (stepsOf(job, task)?.bytes ?? 0) >= limits.stepBytesMax / 2;
  // A step with its own attempts counts its tries by these records.
  const isSurplus = (one: StepRecord) =>
    (one.type === "failed" && one.call?.attempts === undefined) || isInterrupted(one);
  return hasEnough ? records.filter((one) => !isSurplus(one)) : records;
}

/** For each undo's name, the one that has been failing for longest, if that is long enough for an alert. */
export function overdueUndos({ failingUndos }: State, time: number): OverdueUndo[] {
  return [...failingUndos.values()].flatMap((undos) => {
    const [oldest] = undos;
    const forMs = time - (oldest?.failingSince ?? time);
    return oldest && forMs >= limits.undoFailingMs ? { oldest, forMs, failing: undos.size } : [];
  });
}

export interface OverdueUndo {
  readonly oldest: Job;
  readonly forMs: number;
  /** The number of failing undos with its name, however long they have been failing. */
  readonly failing: number;
}
