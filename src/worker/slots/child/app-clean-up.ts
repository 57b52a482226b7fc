// Stops an app as a process manager stops a server (U9). First the signal of `setup` is aborted, and then the app gets
// SIGTERM. The worker kills the process if that takes longer than the grace period.
//
// Only a listener that returns a promise shows when it has finished. After any other listener, the process runs until
// the app exits or its event loop is empty.

import { slotEnd } from "./process-scope.ts";

const signals = ["SIGTERM", "SIGINT"] as const;

/**
 * Withholds signals from the app for as long as `onSignal` listens to SIGTERM, and calls only `onSignal`. A service
 * manager may signal all processes of a worker together, and the app must not shut down while its attempts are still
 * running.
 */
export function withholdSignals(onSignal: () => void): void {
  const emit = process.emit.bind(process) as (...event: unknown[]) => boolean; // it has an overload per event
  const filtered = (...event: unknown[]): boolean => {
    const isWithheld =
      signals.some((name) => name === event[0]) && process.listeners("SIGTERM").includes(onSignal);
    if (!isWithheld) return emit(...event);
    onSignal();
    return true;
  };
  Object.assign(process, { emit: filtered });
  // Node binds `emit` when a signal gets its first listener, which a module from --import may already have added.
  for (const signal of signals) {
    // Unlike `listeners`, this preserves `once`, but its type is less precise.
    const earlier = process.rawListeners(signal) as NodeJS.SignalsListener[];
    process.removeAllListeners(signal);
    for (const listener of earlier) process.on(signal, listener);
  }
}

/** `onSignal` is the slot's own listener. */
export function hasCleanUp(onSignal: () => void): boolean {
  return slotEnd.isWatched || process.listeners("SIGTERM").some((one) => one !== onSignal);
}

/** Never rejects. Resolves to whether the clean-up is known to have finished. */
export async function cleanUp(reason: Error, onSignal: () => void): Promise<boolean> {
  // These come first, because a listener for SIGTERM usually ends the process.
  const returned = slotEnd.abortAndCollect(reason);
  const arePromises = returned.length > 0 && returned.every((one) => one instanceof Promise);
  await Promise.all(returned.map((one) => Promise.resolve(one).catch(console.error)));
  // Some handlers end by raising the signal again, or act only if no other handler exists.
  process.off("SIGTERM", onSignal);
  const hasHandlers = process.listenerCount("SIGTERM") > 0;
  try {
    process.emit("SIGTERM", "SIGTERM");
  } catch (error) {
    console.error(error);
  }
  return !hasHandlers && (arePromises || !slotEnd.isWatched);
}
