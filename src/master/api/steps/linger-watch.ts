// Notifies a lingering attempt when it must release its capacity on the worker (Q5).
//
// The attempts on one worker share a scan of the queues, so the cost is not the product of lingering attempts and queues.

import type { AttemptName } from "../../../core/flows/flow.ts";
import { wantedPermits } from "../../../core/placement/awaited-room.ts";
import type { State, Worker } from "../../../core/state.ts";
import { mayLinger } from "../../../core/steps/lingering.ts";
import type { CancelTimer } from "../../../lib/clock.ts";
import { onInterval } from "../../../lib/deadline.ts";
import type { ApiContext } from "../http/handler.ts";

/** How soon a lingering attempt learns that a task is waiting for its capacity. A check per batch would cost much more. */
const checkMs = 25;

interface Scan {
  readonly index: number;
  readonly at: number;
  readonly wanted: ReadonlySet<string>;
}

const scans = new WeakMap<Worker, Scan>();

/** Calls `onEnd` when the attempt, which has read `count` records, may no longer linger. */
export function watchLingering(
  { master, clock }: Pick<ApiContext, "master" | "clock">,
  attempt: AttemptName,
  count: number,
  onEnd: () => void,
): CancelTimer {
  const check = (state: State) =>
    mayLinger(state, attempt, count, (worker) => recentScan(state, worker, clock.now()).wanted);
  return onInterval(clock, checkMs, () => master.loop.peek(check) || onEnd());
}

/** A cached scan also expires with time, because a rate limit can release a task without a new batch. */
function recentScan(state: State, worker: Worker, now: number): Scan {
  const known = scans.get(worker);
  if (known?.index === state.index && now - known.at < checkMs) return known;
  const scan = { index: state.index, at: now, wanted: wantedPermits(state, worker) };
  scans.set(worker, scan);
  return scan;
}
