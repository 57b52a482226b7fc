// Ends waits at their deadlines, and decides when a suspension ends. A wait ends by cluster time or by the wall
// clock, as a delay does (T1). Its end is recorded at once, whether or not the task runs, so that it stands in the
// right order with events.

import { limits } from "../../protocol/limits.ts";
import type { OutcomeItem } from "../../protocol/outcome-block.ts";
import type { Job } from "../state.ts";
import type { StepTimer } from "../timers.ts";
import type { Turn } from "../turn.ts";
import { endOf } from "./append.ts";
import { addRecords } from "./record.ts";
import { stepsOf, type OpenWait } from "./steps.ts";

export function endWaitsAt(turn: Turn, timer: StepTimer): void {
  const due = waitsOf(turn, timer).filter(({ time }) => time === timer.at);
  end(turn, timer, due);
}

/** Returns false if the leader does not believe its wall clock yet, so that the timer must stay. */
export function endWaitsAtWall(turn: Turn, timer: StepTimer): boolean {
  // Usually both clocks agree, and the timer in cluster time does the work.
  const due = waitsOf(turn, timer).filter(
    ({ wall, time, byWall }) =>
      byWall && wall === timer.at && time - turn.time > limits.clockSkewMs,
  );
  if (due.some(({ time }) => turn.wall - timer.at + time - turn.time > turn.wallGainMax))
    return false;
  end(turn, timer, due);
  return true;
}

function waitsOf({ state }: Turn, { job: number, task }: StepTimer): readonly OpenWait[] {
  const job = state.jobs.get(number);
  const waits = job?.stopping === null ? stepsOf(job, task)?.waits : undefined;
  return waits?.filter(({ type }) => type !== "child") ?? [];
}

function end(turn: Turn, { job, task }: StepTimer, waits: readonly OpenWait[]): void {
  if (waits.length > 0) addRecords(turn, { job, task, records: waits.map(endOf) });
}

/**
 * How long a task that suspends stays in backoff at most. It is 0 if a wait has ended that the attempt has not
 * seen, because nothing else might wake it (Q5).
 */
export function suspensionMs({ time }: Turn, job: Job, { task, value }: OutcomeItem): number {
  const steps = stepsOf(job, task);
  if (!steps || steps.waits.length === 0 || steps.lastEnd > seenBy(value)) return 0;
  const left = steps.waits.map((wait) => (wait.child ? limits.stepWaitMaxMs : wait.time - time));
  return Math.max(1, Math.min(...left));
}

/** The value of a suspension begins with the number of records that its attempt had read: `{"seen":12,`. */
function seenBy(value: Uint8Array): number {
  return Number(/^\{"seen":(\d+)/.exec(String.fromCharCode(...value.subarray(0, 20)))?.[1] ?? 0);
}
