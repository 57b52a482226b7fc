// Asks V8 to collect garbage when the load has dropped. V8 itself collects when a program allocates, so an
// idle master would keep the columns and inputs of its last job for minutes.

import { performance } from "node:perf_hooks";
import * as vm from "node:vm";
import { systemClock, type Clock } from "./clock.ts";

export interface Collectable {
  /** How long the event loop has been busy since the thread began. */
  busyMs(): number;
  collect(): Promise<unknown>;
}

const lookMs = 5_000;
/** Less work than this between two looks is only heartbeats and polls. */
const workMsMin = 100;
/** A thread that is busier than this between two looks allocates enough for V8 to collect. */
const idleBusyMsMax = 1_000;

/** Collects once whenever the load is low, and at most half of its peak since the last collection. */
export function collectWhenIdle(
  thread: Collectable = ownThread,
  clock: Clock = systemClock,
): Disposable {
  let totalMs = 0;
  let peakMs = 0;
  // The work of a collection must not lead to the next one.
  const skipOwnWork = () => (totalMs = thread.busyMs());
  const look = () => {
    const busyMs = thread.busyMs() - totalMs;
    totalMs += busyMs;
    peakMs = Math.max(peakMs, busyMs);
    if (peakMs >= workMsMin && busyMs <= Math.min(idleBusyMsMax, peakMs / 2)) {
      peakMs = 0;
      // A failure only leaves the garbage to V8.
      thread.collect().then(skipOwnWork, skipOwnWork);
    }
    cancel = clock.after(lookMs, look);
  };
  let cancel = clock.after(lookMs, look);
  return { [Symbol.dispose]: () => cancel() };
}

const ownThread: Collectable = {
  busyMs: () => performance.eventLoopUtilization().active,
  collect: collectInSteps,
};

/**
 * An eager measurement is Node's only way to start an incremental collection. `gc()` would stop the event loop
 * for the whole of it, which with a large heap takes longer than a lease.
 */
export async function collectInSteps(): Promise<unknown> {
  // Node warns that the function is experimental, which would put plain text into a log of JSON lines. A "warning"
  // listener cannot suppress that, and `--disable-warning` would hide every experimental warning and cannot be set
  // by a running process. The replacement lasts for one synchronous call, so it cannot swallow any other warning.
  const emitWarning: unknown = Reflect.get(process, "emitWarning");
  process.emitWarning = () => {};
  try {
    return vm.measureMemory({ execution: "eager" });
  } finally {
    Reflect.set(process, "emitWarning", emitWarning);
  }
}
