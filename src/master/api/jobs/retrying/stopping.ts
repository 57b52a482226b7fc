// Lets a retry wait for attempts and children that are still being cancelled.

import type { Clock } from "../../../../lib/clock.ts";
import { SkeinError } from "../../../../protocol/errors.ts";
import { limits } from "../../../../protocol/limits.ts";

export class StillStopping extends Error {
  constructor(job: string) {
    super(`Job ${job} is still stopping, and may still finish a step.`);
  }
}

export const firstPauseMs = 20;
const pauseMsMax = 1_000;

/** Repeats `retry` while it throws `StillStopping`. It holds no lock in between, so enqueues are not delayed. */
export async function whenStopped<T>(clock: Clock, retry: () => Promise<T>): Promise<T> {
  const endAt = clock.now() + limits.retryWaitMs;
  for (let pauseMs = firstPauseMs; ; pauseMs = Math.min(2 * pauseMs, pauseMsMax)) {
    try {
      return await retry();
    } catch (error) {
      if (!(error instanceof StillStopping)) throw error;
      if (clock.now() >= endAt) {
        const hint = "Retry once its worker has stopped the attempt, or has been declared lost.";
        throw new SkeinError("stalled", error.message, { hint, retryAfter: 1 });
      }
    }
    await new Promise<void>((resolve) => clock.after(pauseMs, resolve));
  }
}
