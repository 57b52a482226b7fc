// Ends the delays of packed jobs as memory allows (P7). A backlog is admitted at the size of its rows, and may not fit
// as objects, so its jobs must not all wake at the same time. steps/deadlines.ts does the same for suspended jobs.

import { isAboveDelayLimit, queuesHoldingDelays } from "../memory-limits.ts";
import type { PackedJob, State } from "../state.ts";
import { addTimer, createTimers, nextTimerAt, takeTimer, type WakeTimer } from "../timers.ts";
import type { Turn } from "../turn.ts";
import { isPacked } from "./scanned.ts";
import { unpackLimit } from "./spill.ts";

/** No more than a turn checks, so that a long wait queue does not become objects faster than it becomes ready. */
const overduePerTurn = 100;

/** While memory is short, the delays of packed jobs wait in `state.overdueDelays`, by queue and oldest first. */
export function endDelayAt(turn: Turn, timer: WakeTimer): void {
  const { jobs, overdueDelays } = turn.state;
  const job = jobs.peek(timer.job);
  if (!job || !isPacked(job)) return queueCheck(turn.state, timer);
  const { queue } = job.kind.spec;
  if (!overdueDelays.has(queue) && !isAboveDelayLimit(turn)) return queueCheck(turn.state, timer);
  const waitQueue = overdueDelays.get(queue) ?? createTimers();
  overdueDelays.set(queue, waitQueue);
  addTimer(waitQueue, timer);
}

/** Returns true if the next turn may be able to end more. */
export function endOverdueDelays(turn: Turn): boolean {
  const { overdueDelays, packing } = turn.state;
  const held = queuesHoldingDelays(turn);
  const [oldest] = [...overdueDelays]
    .filter(([queue]) => !held.has(queue))
    .sort(([, a], [, b]) => nextTimerAt(a) - nextTimerAt(b));
  if (!oldest) return false;
  const [queue, waitQueue] = oldest;
  const unpackedMax = unpackLimit(packing);
  for (let left = overduePerTurn; left > 0 && packing.unpackedBytes <= unpackedMax; left--) {
    const timer = takeTimer(waitQueue, Infinity);
    if (timer?.kind !== "wake") break;
    queueCheck(turn.state, timer);
  }
  if (waitQueue.heap.length === 0) overdueDelays.delete(queue);
  return overdueDelays.size > 0;
}

/** The same rule for a delay that ends by the wall clock. Jobs that have just woken are not ready yet, so they count too. */
export function mustStayDelayed(turn: Turn, job: PackedJob): boolean {
  if (!isAboveDelayLimit(turn)) return false;
  if (turn.state.wakeChecks.size >= overduePerTurn) return true;
  return queuesHoldingDelays(turn).has(job.kind.spec.queue);
}

/** The job is unpacked here instead of when it is checked, so that the next check of the memory includes it. */
function queueCheck({ jobs, wakeChecks }: State, { job }: WakeTimer): void {
  if (jobs.get(job)) wakeChecks.set(job, 0);
}
