// Distinguishes the code of a task from an app's timers, servers, listeners and `wrap`, which also run during an
// attempt. A retry does not repeat those, so their enqueues must not be deduplicated as repeats.

import { AsyncLocalStorage } from "node:async_hooks";

interface TaskCode {
  /** A process may have several hosted workers. */
  readonly host: object;
  readonly attempt: object;
}

const running = new AsyncLocalStorage<TaskCode | undefined>();

export function asCodeOf<T>(code: TaskCode | undefined, act: () => T): T {
  return running.run(code, act);
}

export function currentCode(): TaskCode | undefined {
  return running.getStore();
}
