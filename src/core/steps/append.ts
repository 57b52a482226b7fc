// Applies records. Each one is folded into the task's steps, and passed on to the archive. A record that ends a
// wait wakes the task if it is suspended, or in the backoff of a step.

import {
  countedStepTypes,
  failuresAfter,
  inlineBytesOf,
  isOfBackoff,
  isOfLimit,
  isStart,
  isWaitType,
  type StepRecord,
} from "../../protocol/model/steps.ts";
import { taskState } from "../../protocol/model.ts";
import { stateOf } from "../columns.ts";
import { markBlobs } from "../data/blobs.ts";
import { dataOf } from "../data/job-data.ts";
import { useStored } from "../data/payload-uses.ts";
import type { Effect } from "../effect.ts";
import { foldChildRecord } from "../flows/fold-records.ts";
import { parentOf } from "../flows/families.ts";
import { clearHostLosses } from "../hosted/suspects.ts";
import { jobNumbered } from "../invariants.ts";
import type { Job, State } from "../state.ts";
import { setFailures, wake } from "../tasks.ts";
import { addTimer } from "../timers.ts";
import { isWallUntrusted } from "../wall-waits.ts";
import { isInStepBackoff } from "./backoffs.ts";
import { changeSteps } from "./hold.ts";
import { noteStart } from "./once.ts";
import {
  hasDeadline,
  isSuspended,
  nothing,
  stepsOf,
  type OpenWait,
  type StepsAdded,
  type TaskSteps,
} from "./steps.ts";
import { resetsFailuresAfterWait } from "../masters/old-rules.ts";
import { pinByRecords } from "../apps/pins.ts";
import { noteUndoProgress } from "../undos/failing.ts";
import { foldWithheld } from "../lost-commits/withhold.ts";
import { dropStep } from "../call-limits/lanes.ts";
import { beginLimitWait } from "../call-limits/step-waits.ts";

export function applyStepsAdded(state: State, entry: StepsAdded, effects: Effect[]): void {
  const { task, attempt, request, records, blobs } = entry;
  const job = jobNumbered(state, entry.job);
  markBlobs(state, blobs, "lasting", effects);
  // A backup finds the blobs of a job by this record.
  if (blobs.length > 0) dataOf(state, job);
  for (const hash of entry.payloads) useStored(state, job, hash);
  append(state, job, { task, records: pinByRecords(state, job, entry) }, effects);
  if (entry.v >= 3 && records.some(isStart)) noteStart(state, job);
  if (attempt === 0) return foldWithheld(state, job, entry);
  changeSteps(state, job, task, (steps) => void Object.assign(steps, { attempt, request }));
  if (job.suspects && records.some(isFinished)) clearHostLosses(state, job, task);
  if (records.some(isFinished)) noteUndoProgress(state, job);
  // A gang counts its failures by rounds, and one member's step says nothing about the others.
  if (job.gang) return;
  // The try that has just failed is not counted here, because the end of the attempt charges it.
  const failed = records.findLast(({ call }) => call?.tries)?.call;
  if (failed) setFailures(state, job, task, failuresAfter(failed) - 1);
  else if (records.some(isFinished)) setFailures(state, job, task, 0);
}

/** Called when a child has ended. That ends the wait of the `invoke` that made it. */
export function invokedEnded(state: State, child: Job, effects: Effect[]): void {
  const job = parentOf(state, child);
  const task = child.spec.childOf?.task ?? 0;
  const wait = job && stepsOf(job, task)?.waits.find((one) => one.child === child.number);
  if (job && wait) append(state, job, { task, records: [endOf(wait)] }, effects);
}

export function endOf({ type, name }: Pick<OpenWait, "type" | "name">): StepRecord {
  return { type: "over", name, value: type };
}

export function isFinished({ type }: Pick<StepRecord, "type">): boolean {
  return type === "value" || type === "error";
}

function isCounted({ type }: Pick<StepRecord, "type">): boolean {
  return countedStepTypes.includes(type);
}

export function armWait(state: State, job: number, task: number, wait: OpenWait): void {
  if (!hasDeadline(wait)) return;
  addTimer(state.timers, { at: wait.time, kind: "step", job, task });
  if (wait.byWall) addTimer(state.wallTimers, { at: wait.wall, kind: "step", job, task });
}

function append(
  state: State,
  job: Job,
  { task, records }: Pick<StepsAdded, "task" | "records">,
  effects: Effect[],
): void {
  const first = (stepsOf(job, task)?.count ?? 0) + 1;
  const isWakeable = isSuspended(job, task) || isInStepBackoff(job, task);
  let hasEndedWait = false;
  changeSteps(state, job, task, (steps) => {
    for (const record of records) {
      if (steps.waits.length > 0) endLimitWait(state, job, steps, record);
      const open = steps.waits.length;
      fold(state, job, steps, record);
      hasEndedWait ||= steps.waits.length < open && !isOfBackoff(record);
    }
  });
  for (const record of records) foldChildRecord(state, job, task, record);
  effects.push({ kind: "steps", job: job.number, task, first, records });
  if (isWakeable && ((stepsOf(job, task)?.lastEnd ?? 0) >= first || records.some(isOfBackoff)))
    // Room is reserved for a step whose turn has come, so its job must not queue behind a backlog.
    wake(state, job, task, 1, records.some(isOfLimit));
  // This follows the wake, because a suspended task may share its columns.
  if (hasEndedWait && resetsFailuresAfterWait(state)) setFailures(state, job, task, 0);
}

/**
 * A wait for limits also ends when its step ends. `ctx.stopWaiting` may end that step, or a deploy may have removed its
 * limits.
 */
function endLimitWait(state: State, job: Job, steps: TaskSteps, record: StepRecord): void {
  const { type, name, value } = record;
  const isOver = type === "over" && value === "limit";
  if (!isOver && !endsBackoff.includes(type)) return;
  const limit = steps.waits.find((one) => one.limit && one.name === name)?.limit;
  if (!limit) return;
  dropStep(state, job.number, limit);
  remove(steps, "limit", name);
  if (isOver) steps.lastEnd = steps.count + 1;
}

const endsBackoff: readonly StepRecord["type"][] = ["value", "exhausted", "backoff"];

function fold(state: State, job: Job, steps: TaskSteps, record: StepRecord): void {
  const { type, name, value } = record;
  steps.count++;
  steps.bytes += inlineBytesOf(record);
  if (isCounted(record)) steps.used++;
  if (steps.waits.length > 0 && endsBackoff.includes(type)) remove(steps, "backoff", name);
  // `concat` makes arrays without spare room.
  if (isWaitType(type) || type === "backoff") {
    const wait = openWait(state, type, record);
    steps.waits = steps.waits.concat(wait);
    armWait(state, job.number, steps.task, wait);
  } else if (type === "limit") {
    const limit = beginLimitWait(state, job, steps.task, value);
    steps.waits = steps.waits.concat({
      type,
      name,
      time: 0,
      wall: 0,
      byWall: false,
      child: 0,
      limit,
    });
  } else if (type === "event") {
    steps.events = steps.events.concat(name);
    close(steps, "wait", name);
  } else if (type === "over") {
    if (value === "wait") steps.missed = steps.missed.concat(name);
    // A task's health check treats `lastEnd` as progress, so the end of a backoff updates it only if an attempt could
    // miss that end.
    const isAwaited = steps.isSuspended || stateOf(job.tasks, steps.task) === taskState.assigned;
    if (value === "backoff" && !isAwaited) remove(steps, value, name);
    else close(steps, value, name);
  } else if (type === "woken") steps.lastEnd = steps.count;
}

function openWait(
  state: State,
  type: OpenWait["type"],
  { name, value, call }: StepRecord,
): OpenWait {
  if (type === "child") {
    return { type, name, time: 0, wall: 0, byWall: false, child: state.jobNumbers.get(value) ?? 0 };
  }
  const wall = Number(value);
  // A retry may inherit a deadline from a leader whose clock was ahead.
  const leftMs = Math.min(wall - state.wall, call?.waitMs ?? Infinity);
  const time = state.time + Math.max(0, leftMs);
  return { type, name, time, wall, byWall: !isWallUntrusted(state), child: 0 };
}

function close(steps: TaskSteps, type: string, name: string): void {
  if (remove(steps, type, name)) steps.lastEnd = steps.count;
}

function remove(steps: TaskSteps, type: string, name: string): boolean {
  const open = steps.waits.filter((one) => one.type !== type || one.name !== name);
  if (open.length === steps.waits.length) return false;
  steps.waits = open.length === 0 ? nothing : open;
  return true;
}
