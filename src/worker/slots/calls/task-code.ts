// Tells the code of an app's task from the app's timers, servers, listeners and `wrap`, which also run during an attempt.
// A retry does not repeat those, so their enqueues must not be taken for repeats.

import { AsyncLocalStorage } from "node:async_hooks";

const running = new AsyncLocalStorage<object | undefined>();

export function asCodeOf<T>(attempt: object | undefined, act: () => T): T {
  return running.run(attempt, act);
}

export function isCodeOf(attempt: object): boolean {
  return running.getStore() === attempt;
}
