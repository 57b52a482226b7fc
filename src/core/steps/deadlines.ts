// Ends waits at their deadlines. A wait ends by cluster time or by the wall clock, as a delay does (T1). Its end is
// recorded immediately, whether or not the task is running, so that it is correctly ordered relative to events.

import { limits } from "../../protocol/limits.ts";
import { memoryUse, shareOf } from "../footprint.ts";
import { holdsWakes } from "../memory-limits.ts";
import { isStopping } from "../packing/scanned.ts";
import { unpackLimit } from "../packing/spill.ts";
import type { StepTimer } from "../timers.ts";
import type { Turn } from "../turn.ts";
import { endOf } from "./append.ts";
import { addRecords } from "./record.ts";
import { hasDeadline, stepsOf, type OpenWait } from "./steps.ts";
import { wakeIfUnconfirmed } from "./suspensions.ts";
import { blockingLoss } from "../lost-commits/exposure.ts";

/** Few enough that the tasks which they wake cannot use up the memory before the next check. */
const overduePerTurn = 500;

/** While memory is short, deadlines wait in `state.overdue`, which keeps their order. */
export function endWaitsAt(turn: Turn, timer: StepTimer): void {
  if (mustQueue(turn)) turn.state.overdue.push(timer);
  else endNow(turn, timer);
}

/** Returns true if the next turn can end more. */
export function endOverdueWaits(turn: Turn): boolean {
  const { overdue, packing } = turn.state;
  if (holdsWakes(turn)) return false;
  const unpackedMax = unpackLimit(packing);
  let ended = 0;
  for (const timer of overdue.slice(0, overduePerTurn)) {
    if (packing.unpackedBytes > unpackedMax) break;
    endNow(turn, timer);
    ended++;
  }
  overdue.splice(0, ended);
  return overdue.length > 0;
}

function mustQueue({ state, memory }: Turn): boolean {
  return state.overdue.length > 0 || shareOf(memoryUse(state, memory)) > limits.throttleShare;
}

function endNow(turn: Turn, timer: StepTimer): void {
  const due = waitsOf(turn, timer).filter(({ time }) => time === timer.at);
  end(turn, timer, due);
  wakeIfUnconfirmed(turn, timer);
}

/** Returns false if the timer must be kept, because the leader does not trust its wall clock yet or memory is short. */
export function endWaitsAtWall(turn: Turn, timer: StepTimer): boolean {
  // Usually both clocks agree, and the timer in cluster time does the work.
  const due = waitsOf(turn, timer).filter(
    ({ wall, time, byWall }) =>
      byWall && wall === timer.at && time - turn.time > limits.clockSkewMs,
  );
  if (due.some(({ time }) => turn.wall - timer.at + time - turn.time > turn.wallGainMax))
    return false;
  if (due.length > 0 && (turn.state.overdue.length > 0 || holdsWakes(turn))) return false;
  end(turn, timer, due);
  return true;
}

/** A wait does not end while a commit loss holds its job back, so that an event of the lost span can be sent again (X31). */
function waitsOf({ state }: Turn, { job: number, task }: StepTimer): readonly OpenWait[] {
  const job = state.jobs.peek(number);
  if (!job || isStopping(job) || blockingLoss(state, job)) return [];
  return stepsOf(job, task)?.waits.filter(hasDeadline) ?? [];
}

function end(turn: Turn, { job, task }: StepTimer, waits: readonly OpenWait[]): void {
  if (waits.length > 0) addRecords(turn, { job, task, records: waits.map(endOf) });
}
