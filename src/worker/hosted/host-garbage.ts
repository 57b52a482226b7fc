// Collects the application's garbage through an in-process inspector session. Unlike `gc`, that needs no V8 flag.

import { setImmediate } from "node:timers";

/** Calls `done` afterward, or at once in a runtime that has no such session. */
export function collectHostGarbage(done: () => void): void {
  try {
    const session = new (process.getBuiltinModule("node:inspector").Session)();
    session.connect();
    session.post("HeapProfiler.collectGarbage", () => {
      done();
      // V8 holds a lock during this callback, which a disconnect would wait for.
      setImmediate(() => session.disconnect());
    });
  } catch {
    done();
  }
}
