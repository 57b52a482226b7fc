// When a call is resent after it was refused for lack of capacity (I23).
//
// A refused request costs a leader more than an accepted one, so it is sent at most three times in 10 s. A call that
// ends with a request in flight has an unknown outcome, so none is resent just before its end.

import { SkeinError } from "../../protocol/errors.ts";
import { namedRetries, quietMsOf } from "../retry.ts";
import type { Limit } from "./tries.ts";

const repeatedPauseMs = 5_000;
/** A call that has no time for its pauses gets two tries more, each after this share of its time. */
const shortPauseShare = 0.4;

/** A leader or a router that is out of capacity has changed nothing. After any other failure, the request may have. */
export function isOutOfCapacity(error: unknown): boolean {
  return error instanceof SkeinError && [429, 507].includes(error.kind.status);
}

/** The time left in which a resend can expect its response. `began` is by `performance.now()`. */
export function resendableMs(limit: Limit, began: number): number {
  const endsAt = (limit.runsSince?.() ?? began) + limit.ms;
  return endsAt - quietMsOf(namedRetries, limit.ms) / 2 - performance.now();
}

/** The least pause before the next try. `refusals` includes this one. */
export function refusedPauseMs(
  { code, details: { retryAfter = 0 } }: SkeinError,
  refusals: number,
  limit: Limit,
  began: number,
): number {
  const askedMs = retryAfter * 1_000;
  const ms = refusals > 1 ? Math.max(askedMs, repeatedPauseMs) : askedMs;
  if (refusals > 2 || ms < resendableMs(limit, began)) return ms;
  const shortMs = Math.min(ms, shortPauseShare * limit.ms);
  // A queue may have room at any moment, whereas a cluster that is overloaded needs the time that it has asked for.
  return code === "queue_full" ? shortMs : Math.max(askedMs, shortMs);
}
