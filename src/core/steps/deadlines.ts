// Ends waits at their deadlines. A wait ends by cluster time or by the wall clock, as a delay does (T1). Its end is
// recorded at once, whether or not the task runs, so that it stands in the right order with events.

import { limits } from "../../protocol/limits.ts";
import type { StepTimer } from "../timers.ts";
import type { Turn } from "../turn.ts";
import { endOf } from "./append.ts";
import { addRecords } from "./record.ts";
import { stepsOf, type OpenWait } from "./steps.ts";
import { wakeIfUnconfirmed } from "./suspensions.ts";

export function endWaitsAt(turn: Turn, timer: StepTimer): void {
  const due = waitsOf(turn, timer).filter(({ time }) => time === timer.at);
  end(turn, timer, due);
  wakeIfUnconfirmed(turn, timer);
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
