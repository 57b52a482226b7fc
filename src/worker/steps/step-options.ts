// Reads the third argument of `ctx.step`. A program without types may pass anything.

import { isInstance } from "../../lib/untrusted.ts";
import { parseDuration } from "../../protocol/units/duration.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { StepRetry } from "../../protocol/model.ts";
import { backoffWith, defaultBackoff, longestBackoff } from "../../protocol/model/backoff.ts";
import { parseBackoff } from "../../options/backoff.ts";
import type { StepOptions } from "../../options/policy.ts";
import { invalid } from "./step-texts.ts";
import { stepUsesOf } from "../../options/limit-uses.ts";
import type { StepUse } from "../../protocol/model/call-limits.ts";

export interface StepPolicy {
  readonly once: boolean;
  readonly timeoutMs: number | undefined;
  /** What it omits is taken from the task's policy. */
  readonly retry: OwnRetry | undefined;
  /** Never empty. */
  readonly uses: readonly StepUse[] | undefined;
}

interface OwnRetry extends Pick<StepRetry, "backoff"> {
  readonly attempts: number | undefined;
  readonly finalErrors: readonly string[];
}

/** @throws SkeinError `invalid` */
export function stepPolicyOf(step: string, given: unknown): StepPolicy {
  try {
    return policyOf(given);
  } catch (error) {
    if (!isInstance(error, SkeinError)) throw error;
    const message = `The step ${JSON.stringify(step)} has invalid options: ${error.message}`;
    throw invalid(message, error.hint);
  }
}

/** Whether the step would be retried endlessly and without a pause, if its task had unlimited attempts. */
export function isBusyLoop({ attempts, backoff }: OwnRetry): boolean {
  const lastMs = backoff.backoffListMs?.at(-1) ?? backoff.backoffMs;
  return attempts === undefined && (lastMs === 0 || backoff.backoffMaxMs === 0);
}

/** The delay before the next try, without jitter. It is 0 if it depends on the task's policy. */
export function ownDelayOf({ tries, backoff }: StepRetry): number {
  return longestBackoff(tries, backoffWith({ ...defaultBackoff, backoffMs: 0 }, backoff));
}

function policyOf(given: unknown): StepPolicy {
  // Each member is checked below.
  const options = objectOf("the third argument", given, '{ timeout: "2m" }') as StepOptions;
  const { once = false, timeout, retry } = options;
  const uses = options.uses === undefined ? [] : stepUsesOf(options.uses);
  if (typeof once !== "boolean") throw invalid("once must be true or false.", "Use once: true.");
  return {
    once,
    timeoutMs: timeout === undefined ? undefined : timeoutOf(timeout),
    retry: retry === undefined ? undefined : retryOf(retry),
    uses: uses.length > 0 ? uses : undefined,
  };
}

function objectOf(what: string, given: unknown, example: string): object {
  const isPlain = Object.prototype.toString.call(given) === "[object Object]";
  if (isPlain && typeof given === "object" && given !== null) return given;
  throw invalid(`${what} must be an object.`, `For example: ${example}.`);
}

function timeoutOf(timeout: NonNullable<StepOptions["timeout"]>): number {
  const ms = parseDuration(timeout, "timeout");
  if (ms > 0 && ms <= limits.stepTimeoutMaxMs) return ms;
  throw invalid("timeout must be between 1ms and 24d.", "For no limit, omit it.");
}

function retryOf(retry: NonNullable<StepOptions["retry"]>): OwnRetry {
  objectOf("retry", retry, "{ attempts: 3 }");
  const { attempts, finalErrors = [] } = retry;
  if (!Array.isArray(finalErrors) || finalErrors.some((name) => typeof name !== "string"))
    throw invalid("retry.finalErrors must be a list of names.", 'For example: ["CardError"].');
  const backoff = parseBackoff(retry, "retry");
  const isValid =
    attempts === undefined ||
    (Number.isInteger(attempts) && attempts >= 1 && attempts <= limits.stepAttemptsMax);
  if (isValid) return { attempts, finalErrors, backoff };
  const message = `retry.attempts must be an integer from 1 to ${limits.stepAttemptsMax}.`;
  throw invalid(message, "Omit it to use the task's attempts.");
}
