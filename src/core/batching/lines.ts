// Gathers the ready tasks that may be batched together in one line (R9). Placement sees only the first job of a line,
// and only once the line is due: it has a full batch, its oldest task has waited long enough, or a batch must restart.
//
// - A line spans classes, so that retries and children fill the same batches as other jobs.
// - Whether a line is due follows the leader's timers, so no entry may depend on it when it is applied.

import type { BatchSettings } from "../../protocol/model.ts";
import { attemptOf, peekFirstReady, sinceOf } from "../columns.ts";
import { present } from "../invariants.ts";
import { insertJob, makeLine, peekFront, removeJob, scanLine } from "../job-line.ts";
import { blockingLoss } from "../lost-commits/exposure.ts";
import { closeJob, openJob } from "../open-jobs.ts";
import { isPacked } from "../packing/scanned.ts";
import { partOf } from "../parts.ts";
import type { BatchLine, ScannedJob, State, TaskClass } from "../state.ts";
import { addTimer } from "../timers.ts";
import { memberOf } from "./members.ts";

/** Measured, without its key. */
const bytesPerLine = 420;

/** Takes the place of `openJob`. */
export function joinLine(state: State, own: TaskClass, job: ScannedJob): void {
  if (blockingLoss(state, job)) return openJob(state, own, job);
  const line = lineFor(state, job);
  insertJob(line, job.number, job.ticket);
  show(state, line);
}

/** Takes the place of `closeJob`. */
export function leaveLine(state: State, own: TaskClass, job: ScannedJob): void {
  if (blockingLoss(state, job)) return closeJob(state, own, job);
  const line = lineFor(state, job);
  removeJob(line, job.number, job.ticket);
  show(state, line);
}

/** Called after the job has joined or left its line. */
export function countInLine(state: State, job: ScannedJob, change: number): void {
  const line = lineFor(state, job);
  line.ready += change;
  if (line.ready === 0) {
    state.batching.lines.delete(line.key);
    state.batching.lineBytes -= bytesOf(line);
    return;
  }
  if (change > 0) setDue(state, line, Math.min(line.dueAt, dueTimeOf(state, job)));
  show(state, line);
}

/** Called when a batch has left the line. The rest may be younger, and then waits again. */
export function renewWait(state: State, line: BatchLine): void {
  if (line.ready === 0 || isFull(state, line)) return;
  let dueAt = Infinity;
  for (const job of scanLine(line)) dueAt = Math.min(dueAt, dueTimeOf(state, job));
  setDue(state, line, dueAt);
  show(state, line);
}

export function fireLine(state: State, key: string, time: number): void {
  const line = state.batching.lines.get(key);
  if (!line || line.dueAt > time) return;
  line.hasWaited = true;
  show(state, line);
}

export function armLines({ batching, timers }: State): void {
  for (const { key, dueAt, hasWaited } of batching.lines.values())
    if (!hasWaited) addTimer(timers, { at: dueAt, kind: "inputBatch", key });
}

export function lineOf({ batching }: State, job: ScannedJob): BatchLine | undefined {
  return batching.lines.get(lineKey(job));
}

/** The size and the wait follow the task's deploys. */
export function settingsOf({ definitions }: State, { kind }: ScannedJob): BatchSettings {
  const { task, batch } = kind.spec;
  return definitions.get(task)?.task.batch ?? present(batch, "the batch of a spec");
}

export function isDue(state: State, line: BatchLine): boolean {
  return line.hasWaited || isFull(state, line);
}

/** An ordered key has only one ready job, so there is nothing to wait for. */
function isFull(state: State, line: BatchLine): boolean {
  const first = peekFront(line);
  if (!first) return false;
  return line.ready >= settingsOf(state, first).size || first.kind.spec.concurrency?.hold === true;
}

/** A batch has one permit, one concurrency key and one timeout, so its members must agree on these too. */
function lineKey({ kind, spec }: ScannedJob): string {
  const { batch, batchKey, code, concurrency, tenant } = spec;
  const timeouts = code.kind === "app" && code.timeouts;
  const group = [batch?.keyFrom, batchKey, batch?.mixTenants ?? tenant];
  return (
    kind.keys.classKey + JSON.stringify([group, concurrency?.key, concurrency?.hold, timeouts])
  );
}

function lineFor(state: State, job: ScannedJob): BatchLine {
  const key = lineKey(job);
  const known = state.batching.lines.get(key);
  if (known) return known;
  const waiting = { ready: 0, dueAt: Infinity, hasWaited: false, shown: 0, shownIn: undefined };
  const line: BatchLine = { ...makeLine(state), key, ...waiting, cost: undefined };
  state.batching.lines.set(key, line);
  state.batching.lineBytes += bytesOf(line);
  return line;
}

function bytesOf({ key }: BatchLine): number {
  return bytesPerLine + 2 * key.length;
}

function dueTimeOf(state: State, job: ScannedJob): number {
  const task = isPacked(job) ? 0 : peekFirstReady(job.tasks);
  return memberOf(state, job, task)
    ? 0
    : readySince(state, job, task) + settingsOf(state, job).waitMs;
}

/** The state does not know when a task's dependencies ended. */
function readySince({ time }: State, job: ScannedJob, task: number): number {
  if (isPacked(job)) return Math.max(job.createdTime, job.wakeTime);
  if (attemptOf(job.tasks, task) > 0) return sinceOf(job, task);
  if (job.spec.after.length > 0) return time;
  return Math.max(partOf(job, task)?.createdTime ?? 0, job.wakeTime);
}

function setDue({ time, timers }: State, line: BatchLine, at: number): void {
  if (at === line.dueAt) return;
  line.dueAt = at;
  line.hasWaited = at <= time;
  if (!line.hasWaited) addTimer(timers, { at, kind: "inputBatch", key: line.key });
}

function show(state: State, line: BatchLine): void {
  const first = isDue(state, line) ? peekFront(line) : undefined;
  if ((first?.number ?? 0) === line.shown) return;
  if (line.shownIn)
    closeJob(state, line.shownIn, present(state.jobs.peek(line.shown), "a job of a line"));
  line.shownIn = first && state.classes.get(first.apartKey ?? first.classKey);
  line.shown = first && line.shownIn ? first.number : 0;
  if (first && line.shownIn) openJob(state, line.shownIn, first);
}
