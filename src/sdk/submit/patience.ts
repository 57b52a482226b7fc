// A full queue, or a full cluster, slows a map down: it does not end it. The client's own tries are over after half
// a minute, which is right for a call that somebody waits for, and too soon for a million inputs.

import { setTimeout } from "node:timers/promises";
import { SkeinError } from "../../protocol/errors.ts";

/** Sends until there is room, or the signal is aborted. */
export async function whenThereIsRoom<T>(
  signal: AbortSignal | undefined,
  send: () => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await send();
    } catch (error) {
      const isFull =
        error instanceof SkeinError && (error.code === "queue_full" || error.code === "overloaded");
      if (!isFull) throw error;
      await setTimeout((error.details.retryAfter ?? 1) * 1_000, undefined, signal && { signal });
    }
  }
}
