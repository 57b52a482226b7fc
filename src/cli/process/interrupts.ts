// Handles the signals that interrupt a command.

import type { Io } from "./io.ts";

/** Calls `first`, then `second`, on Ctrl-C. Disposing restores the default behavior. */
export function onInterrupts(io: Io, first: () => void, second: () => void): Disposable {
  let count = 0;
  const stop = io.onInterrupt(() => {
    count++;
    if (count === 1) first();
    else if (count === 2) second();
  });
  return { [Symbol.dispose]: stop };
}

/**
 * Calls `listener` on SIGTERM, or when the terminal closes. Inside a task the signal comes from the worker, and the
 * cluster decides about the children, which the next attempt may continue.
 */
export function onTermination(io: Io, isInTask: boolean, listener: () => void): Disposable {
  return { [Symbol.dispose]: isInTask ? () => {} : io.onTerminate(listener) };
}
