// The retry policy of all calls: which errors are retried, which of them fail over to another master, and how
// long to back off. The client (calls.ts) and the calls about named jobs have their own `RetryLimits`.

import type { ErrorCode, SkeinError } from "../protocol/errors.ts";

export interface RetryLimits {
  /** The ceiling of the exponential backoff. A master's Retry-After may exceed it. */
  readonly backoffMsMax: number;
  /** The longest silence before a request is duplicated (silence.ts). */
  readonly quietMsMax: number;
}

const backoffMsMaxDefault = 2_000;

/** Some reads keep a healthy master busy for seconds, and a duplicate would add to that. */
export const clientRetries: RetryLimits = {
  backoffMsMax: backoffMsMaxDefault,
  quietMsMax: 3_000,
};

/** A call with a `callTimeout` has only seconds, so it must not sleep through the end of an election. */
export const namedRetries: RetryLimits = {
  backoffMsMax: 400,
  quietMsMax: 1_000,
};

/** A fifth of the call's time leaves enough to replace a dead link, and then a dead connection of `fetch`. */
export function quietMsOf({ quietMsMax }: RetryLimits, callMs = Infinity): number {
  return Math.min(callMs / 5, quietMsMax);
}

/** The time that a body may take to arrive, at 1 MB/s. */
export function sendingMs(body: string | Uint8Array = ""): number {
  return body.length / 1_000;
}

/** An internal error may follow a stored change, so a named call retries it until it fails with `outcome_unknown`. */
export function isRetryable({ code, kind }: SkeinError): boolean {
  return kind.retryable && code !== "wait_expired";
}

/** Retrying rarely fixes an internal error, so the client does it once. `tries` counts the call's earlier failures. */
export function isRetriedByClient(error: SkeinError, tries: number): boolean {
  return error.code === "internal" ? tries === 0 : isRetryable(error);
}

/** Whether another master may succeed where this one failed. */
export function failsOver(code: ErrorCode): boolean {
  return code === "not_leading" || code === "unreachable" || code === "stalled";
}

/** The client fails over without a delay until it has tried all `masters`. */
export function clientBackoffMs(error: SkeinError, tries: number, masters: number): number {
  if (failsOver(error.code) && (tries + 1) % masters !== 0) return 0;
  return backoffMs(error, Math.floor(tries / masters), clientRetries);
}

/** The delay before the next try. */
export function backoffMs(
  { code, details: { retryAfter } }: SkeinError,
  tries: number,
  { backoffMsMax }: RetryLimits = namedRetries,
): number {
  // A standby cannot know when there will be a leader, so its Retry-After is ignored.
  if (retryAfter !== undefined && code !== "not_leading")
    return Math.max(retryAfter * 1_000, retryDelayMs(tries, backoffMsMax));
  return retryDelayMs(failsOver(code) ? tries - quickRounds : tries, backoffMsMax);
}

/**
 * A failover starts this many doublings below the usual backoff, at about 6 ms. An election takes only tens of
 * milliseconds, and a call may fail several times during it, because standbys still name the dead leader.
 */
const quickRounds = 3;

/** Exponential with full jitter, starting at 50 ms. */
export function retryDelayMs(tries: number, msMax = backoffMsMaxDefault): number {
  return Math.ceil(Math.random() * Math.min(msMax, 50 * 2 ** tries));
}

/** Varies a time by a quarter either way, to spread out the processes that have met the same failure. */
export function jittered(ms: number): number {
  return ms * (0.75 + Math.random() / 2);
}

/** An Idempotency-Key for one request, in the form that is reserved for Skein's clients. */
export function newKey(): string {
  return `skein:${randomId()}:1`;
}

/** `crypto.randomUUID` is missing on pages that are not secure. */
export function randomId(): string {
  let id = "";
  for (const word of crypto.getRandomValues(new Uint32Array(4)))
    id += word.toString(16).padStart(8, "0");
  return id;
}
