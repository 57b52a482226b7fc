// Enforces `timeouts.run`, and the grace period after a step's timeout, for `runTask`. It measures real time, which a test's fake timers do not advance.

import { url as inspectorUrl } from "node:inspector";
import { performance } from "node:perf_hooks";
import { clearTimeout, setTimeout } from "node:timers";
import { parseDuration } from "../protocol/data/duration.ts";
import { endReasons } from "../protocol/model.ts";
import type { TaskPolicy } from "../protocol/policy/policy.ts";
import { timeSpan } from "../protocol/text.ts";

const timerMaxMs = 2 ** 31 - 1;
/** How long an aborted function may clean up. A worker's grace period would exceed the default timeout of a test. */
export const graceMs = 200;

/**
 * As on a worker, a timeout overrides whatever the attempt then returns or throws, and a debugger suspends it.
 * An attempt that has shared the thread with a child is exempt, because on a cluster the child runs elsewhere.
 */
export async function withinRunTimeout<T>(
  { timeouts }: TaskPolicy,
  hasSharedThread: () => boolean,
  attempt: (timeout: AbortSignal) => Promise<T>,
): Promise<T> {
  const runMs = parseDuration(timeouts?.run ?? 0, "timeouts.run");
  const timeout = new AbortController();
  if (runMs === 0 || inspectorUrl() !== undefined) return attempt(timeout.signal);
  const expire = () => {
    if (hasSharedThread()) return;
    const error = new Error(`it exceeded its run timeout of ${timeSpan(runMs)}`);
    timeout.abort(Object.assign(error, { name: endReasons.runTimeout.name }));
  };
  const dueAt = performance.now() + runMs;
  let timer = setTimeout(expire, Math.min(runMs, timerMaxMs));
  const givenUp = new Promise<never>((_, reject) => {
    timeout.signal.addEventListener("abort", () => {
      clearTimeout(timer);
      timer = setTimeout(reject, graceMs, timeout.signal.reason);
    });
  });
  return Promise.race([attempt(timeout.signal), givenUp]).finally(() => {
    // Synchronous code keeps the timer from firing.
    if (performance.now() > dueAt) expire();
    clearTimeout(timer);
    timeout.signal.throwIfAborted();
  });
}

/** How long a step may then still record a late value, before the next try begins. A worker would end its process instead. */
const overdueStepMs = 1_000;

export async function awaitOverdue(ended: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  await Promise.race([
    ended,
    new Promise((resolve) => (timer = setTimeout(resolve, overdueStepMs))),
  ]);
  clearTimeout(timer);
}
