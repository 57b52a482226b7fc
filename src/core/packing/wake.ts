// Ends the delays of packed jobs as memory allows (P7). A backlog is admitted at the size of its rows, and may not fit
// as objects, so its jobs must not all wake at the same time. steps/deadlines.ts does the same for suspended jobs.

import { holdsDelays, isAboveDelayLimit } from "../memory-limits.ts";
import type { State } from "../state.ts";
import { addTimer, takeTimer, type WakeTimer } from "../timers.ts";
import type { Turn } from "../turn.ts";
import { isPacked } from "./scanned.ts";

/** No more than a turn settles, so that a long line does not become objects faster than it becomes ready. */
const overduePerTurn = 100;

/** While memory is short, the delays of packed jobs line up in `state.overdueDelays`, oldest first. */
export function endDelayAt(turn: Turn, timer: WakeTimer): void {
  const { jobs, overdueDelays } = turn.state;
  const job = jobs.peek(timer.job);
  if (job && isPacked(job) && (overdueDelays.heap.length > 0 || isAboveDelayLimit(turn)))
    addTimer(overdueDelays, timer);
  else unsettle(turn.state, timer);
}

/** Returns true if the next turn can end more. */
export function endOverdueDelays(turn: Turn): boolean {
  const { overdueDelays } = turn.state;
  if (overdueDelays.heap.length === 0 || holdsDelays(turn)) return false;
  for (let left = overduePerTurn; left > 0; left--) {
    const timer = takeTimer(overdueDelays, turn.time);
    if (timer?.kind !== "wake") return false;
    unsettle(turn.state, timer);
  }
  return true;
}

/** The job is unpacked here instead of when it is settled, so that the next check of the memory includes it. */
function unsettle({ jobs, unsettled }: State, { job }: WakeTimer): void {
  if (jobs.get(job)) unsettled.set(job, 0);
}
