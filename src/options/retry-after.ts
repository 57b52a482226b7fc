// The error that `ctx.retryAfter` returns, and the parser for retry times such as the value of a `Retry-After` header.

import { limits } from "../protocol/limits.ts";
import { duration } from "../text/format.ts";
import { msOfWords, type Duration } from "../protocol/units/duration.ts";
import { exactTime } from "../protocol/units/time.ts";
import type { PausedLimit } from "../protocol/model/call-limits.ts";
import { pausedLimitOf } from "./limit-uses.ts";
import type { LimitUse } from "./limit-types.ts";

/** A duration, a date, or the value of a `Retry-After` header. A number is milliseconds, and "120" is seconds. */
export type RetryTime = Duration | Date | null | undefined;

export interface RetryAfterOptions {
  /** Pauses all jobs with this job's concurrency key until then. Without a key, it pauses the job's queue. */
  readonly pauseKey?: boolean | undefined;
  /** Pauses this limit until then, for all tasks and steps. A limit per tenant is paused only for this job's tenant. */
  readonly pause?: LimitUse<never> | undefined;
}

/** A task's bundle has its own copy of this file, so `instanceof` would not do. */
const mark = Symbol.for("skein.retryAfter");

/** Its own fields reach the leader as `error.fields` and `error.pause`. */
export class RetryAfter extends Error {
  /** Undefined if the time could not be read. The task then waits for its usual backoff. */
  readonly afterMs: number | undefined;
  readonly pauseKey: boolean;
  declare readonly pause?: PausedLimit;

  constructor(when: RetryTime, options: RetryAfterOptions | undefined, now: number) {
    const ms = msUntil(when, now);
    const afterMs = Number.isNaN(ms)
      ? undefined
      : Math.ceil(Math.min(Math.max(ms, 0), limits.retryAfterMaxMs));
    super(`retry ${afterMs === undefined ? "after the usual backoff" : `in ${duration(afterMs)}`}`);
    this.name = "RetryAfter";
    this.afterMs = afterMs;
    this.pauseKey = options?.pauseKey === true;
    if (options?.pause !== undefined) this.pause = pausedLimitOf(options.pause);
    Object.defineProperty(this, mark, { value: true });
  }
}

export function isRetryAfter(thrown: unknown): thrown is RetryAfter {
  try {
    return Object.hasOwn(Object(thrown), mark);
  } catch {
    // A task may throw a proxy.
    return false;
  }
}

/** NaN if the time cannot be read. It comes from another service, so it is never refused. */
function msUntil(when: RetryTime, now: number): number {
  if (typeof when === "number") return when;
  if (when instanceof Date) return when.getTime() - now;
  const text = typeof when === "string" ? when.trim() : "";
  if (/^\d+(?:\.\d+)?$/.test(text)) return Number(text) * 1_000;
  // `Date.parse` finds a date in almost any string, and reads HTTP's oldest date format (asctime) as local time.
  if (/^[A-Z][a-z]{2,8},? [\w -]{6,12} \d\d:\d\d:\d\d (?:GMT|\d{4})$/.test(text))
    return Date.parse(text.endsWith("GMT") ? text : `${text} GMT`) - now;
  return msOfWords(text) ?? (exactTime(text) ?? NaN) - now;
}
