// Lets a retry wait for attempts and children that are still being cancelled, and for the undos of related jobs.

import { refuse, type Refusal } from "../../core/refusal.ts";
import type { Clock } from "../../lib/clock.ts";
import { limits } from "../../protocol/limits.ts";
import { toError } from "../deciding/loop/propose.ts";

/** A producer must learn the reason within its `callTimeout`. It repeats the request until then. */
export const producerWaitMs = 2_000;

export class StillStopping extends Error {
  /** What the request gets if it cannot wait any longer. */
  readonly refusal: Refusal;
  readonly waitMs: number;

  constructor(job: string, refusal = refuseStopping(job), waitMs: number = limits.retryWaitMs) {
    super(refusal.message);
    this.refusal = refusal;
    this.waitMs = waitMs;
  }
}

function refuseStopping(job: string): Refusal {
  return refuse("stalled", `Job ${job} is still stopping, and may still finish a step.`, {
    hint: `Retry once the attempt has stopped, or its worker has been declared lost. See skein why ${job}.`,
    retryAfter: 1,
  });
}

export const firstPauseMs = 20;
const pauseMsMax = 1_000;

/** Repeats `retry` while it throws `StillStopping`. It holds no lock in between, so enqueues are not delayed. */
export async function whenStopped<T>(clock: Clock, retry: () => Promise<T>): Promise<T> {
  const startedAt = clock.now();
  for (let pauseMs = firstPauseMs; ; pauseMs = Math.min(2 * pauseMs, pauseMsMax)) {
    try {
      return await retry();
    } catch (error) {
      if (!(error instanceof StillStopping)) throw error;
      if (clock.now() >= startedAt + error.waitMs) throw toError(error.refusal);
    }
    await new Promise<void>((resolve) => clock.after(pauseMs, resolve));
  }
}
