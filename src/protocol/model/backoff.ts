// How the backoff that a user gave is combined with a default or with a task's definition, and the delays that result.

import { backoffMaxDefaultMs, type Backoff, type Some } from "../model.ts";

export const defaultBackoff: Backoff = { backoffMs: 1_000, backoffMaxMs: backoffMaxDefaultMs };

/**
 * Fills in what `given` omits. A given maximum limits every delay, but a given delay or list is never cut to the
 * maximum of `defined`. In the result, no delay is above `backoffMaxMs`.
 */
export function backoffWith(defined: Backoff, given: Some<Backoff>): Backoff {
  const inherited = given.backoffMs === undefined ? defined.backoffListMs : undefined;
  const list = (given.backoffListMs ?? inherited)?.map((ms) =>
    Math.min(ms, given.backoffMaxMs ?? ms),
  );
  if (list) {
    return { backoffMs: list[0] ?? 0, backoffMaxMs: Math.max(...list), backoffListMs: list };
  }
  const { backoffMs = defined.backoffMs } = given;
  // The longest delay of a list is derived, not a maximum that the user chose, so it is not inherited.
  const usual = defined.backoffListMs ? defaultBackoff : defined;
  const { backoffMaxMs = Math.max(backoffMs, usual.backoffMaxMs) } = given;
  return { backoffMs: Math.min(backoffMs, backoffMaxMs), backoffMaxMs };
}

/** The delay without jitter. */
export function longestBackoff(
  failures: number,
  { backoffMs, backoffMaxMs, backoffListMs: list }: Backoff,
): number {
  if (list) return list[Math.min(failures, list.length) - 1] ?? backoffMs;
  // Up to 0.6.0, jobs and schedules with a longer backoff were stored with the default maximum.
  if (backoffMaxMs === backoffMaxDefaultMs && backoffMs > backoffMaxMs) return backoffMs;
  let ceiling = backoffMs;
  for (let i = 1; i < failures && ceiling < backoffMaxMs; i++) ceiling *= 2;
  return Math.min(ceiling, backoffMaxMs);
}
