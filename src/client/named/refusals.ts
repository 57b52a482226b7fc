// Decides when a call is resent after it was refused for lack of capacity (I23).
//
// A refused request costs a leader more than an accepted one, so it is sent at most three times in 10 s. A call that
// ends with a request in flight has an unknown outcome, so none is resent just before its end.
// A task that feeds a full queue begins with shorter pauses, or the queue would be empty most of the time.

import { SkeinError } from "../../protocol/errors.ts";
import type { Limit } from "./tries.ts";

const repeatedPauseMs = 5_000;
const feedingPauseMs = 100;
/** If a call's timeout is too short for the usual pauses, it gets two more tries, each after this share of the timeout. */
const shortPauseShare = 0.4;
/** No resend starts in this final share of a call's timeout, up to `reserveMsMax`. */
const reserveShare = 0.1;
const reserveMsMax = 3_000;

/**
 * A request that a leader or a router refused for lack of capacity has had no effect. After any other failure, it may
 * have.
 */
export function isOutOfCapacity(error: unknown): boolean {
  return error instanceof SkeinError && [429, 507].includes(error.kind.status);
}

/**
 * The time left in which a resend can expect its response. `began` is by `performance.now()`. `tookMs` is the duration
 * of the last request, because a leader that refuses requests is often slow too.
 */
export function resendableMs(limit: Limit, began: number, tookMs = 0): number {
  const endsAt = (limit.runsSince?.() ?? began) + limit.ms;
  const reserveMs = Math.max(Math.min(reserveShare * limit.ms, reserveMsMax), 2 * tookMs);
  return endsAt - reserveMs - performance.now();
}

/** The least pause before the next try. `refusals` includes this one. `tookMs` is the duration of a recent request. */
export function refusedPauseMs(
  { code, details: { retryAfter = 0 } }: SkeinError,
  refusals: number,
  limit: Limit,
  began: number,
  tookMs = 0,
): number {
  if (limit.awaitsRoom && code === "queue_full")
    return Math.min(Math.max(feedingPauseMs * 2 ** (refusals - 1), 10 * tookMs), repeatedPauseMs);
  const askedMs = retryAfter * 1_000;
  const ms = refusals > 1 ? Math.max(askedMs, repeatedPauseMs) : askedMs;
  if (refusals > 2 || ms < resendableMs(limit, began)) return ms;
  const shortMs = Math.min(ms, shortPauseShare * limit.ms);
  // A full queue may have room again at any time, whereas an overloaded cluster needs the entire delay that it asked for.
  return code === "queue_full" ? shortMs : Math.max(askedMs, shortMs);
}
