// A master that starts before its journal's engine waits for it: after a power cut machines start in any order. Whatever
// time does not mend is no `EngineUnavailable`, and ends the start at once.

import { EngineUnavailable } from "../journal/unavailable.ts";
import { delay } from "../lib/abort.ts";
import type { Log } from "../lib/log.ts";

export interface EngineWait {
  readonly log: Log;
  /** Aborted when the master is told to end before it has started. */
  readonly signal?: AbortSignal | undefined;
}

const againMs = 1_000;
/** Whoever reads the log sees now and then that it still waits, and for what. */
const sayMs = 30_000;

/** What `ask` gives once the engine answers. @throws whatever else went wrong, or the signal's reason */
export async function onceEngineAnswers<T>(
  ask: () => Promise<T>,
  { log, signal }: EngineWait,
): Promise<T> {
  let saidAt = -Infinity;
  for (;;) {
    signal?.throwIfAborted();
    try {
      const answer = await ask();
      if (saidAt > -Infinity) log.info("the journal answers: this master goes on");
      return answer;
    } catch (error) {
      if (!(error instanceof EngineUnavailable)) throw error;
      const now = performance.now();
      if (now - saidAt >= sayMs) {
        saidAt = now;
        log.warn("the journal does not answer yet: this master waits for it", {
          why: error.message,
        });
      }
    }
    await delay(againMs, signal);
  }
}
