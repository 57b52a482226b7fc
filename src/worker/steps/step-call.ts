// A call is one use of `ctx.step`, `ctx.sleep`, `ctx.waitFor`, `ctx.stopWaiting` or `ctx.invoke` in an attempt.

import type { StepTiming } from "../../protocol/model/steps.ts";
import type { CallType } from "./step-log.ts";
import type { StepPolicy } from "./step-options.ts";
import type { Failure, Invocation } from "./step-port.ts";
import type { StepTry } from "./step-try.ts";

export type CallRequest = { readonly name: string } & (
  | { readonly type: "step"; readonly act: unknown; readonly options?: unknown }
  | { readonly type: "sleep" | "wait"; readonly when: unknown }
  /** An effect is a submit or an enqueue outside steps. Only its name is recorded. */
  | { readonly type: "effect"; readonly isIdempotent: boolean }
  | { readonly type: "stop" }
  | { readonly type: "child"; readonly invocation: Invocation }
);

/** What becomes of an effect. Undefined means that it is sent. */
export type EffectVerdict =
  | undefined
  | { readonly skipped: unknown }
  /**
   * 0.11.0 or earlier has probably sent the effect without recording it, so it may only look up the existing job. If
   * there is none, the effect is new.
   */
  | { readonly asNew: () => Promise<EffectVerdict> };

export type CallState =
  /** It is being compared with the records, or is beginning. */
  | "new"
  /** It may not begin yet, because of a replay or a drain. */
  | "held"
  /** It only waits for its record, or for its turn. */
  | "open"
  /** A step between two tries, in the attempt of the last one or in a later attempt (step-backoffs.ts). */
  | "failed"
  | "backoff"
  /** It waits for the acknowledgement of lost commits. */
  | "withheld"
  /** It waits for its limits. */
  | "limited"
  /** A `stopWaiting` whose step has no outcome yet. */
  | "stopping";

export interface Call {
  readonly name: string;
  readonly key: string;
  readonly request: CallRequest;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** The step in whose function it was made. */
  readonly parent: Call | undefined;
  /** See `CallFacts`. */
  readonly cause: string | undefined;
  readonly after: number;
  /** How many calls had been settled before it. If more are now, the function may have continued without it. */
  readonly settledBefore: number;
  /** Only `CallTable.move` changes it. */
  readonly state: CallState;
  /** Orders the waiting calls by when they began to wait. */
  rank?: number | undefined;
  /** A deploy has added it before the job's position. */
  isInserted?: true;
  /** The error of a failed step. */
  failure?: Failure;
  /** The position of the last sleep or event that has reached the function during this step's backoff. */
  timelyWait?: number;
  /** The function of this `once` step has reported that it had no effect. */
  isWithdrawn?: boolean;
  /** The number of the record that settles it, once that is known. */
  position?: number | undefined;
  hasNested?: boolean;
  /** Its function has made an invalid call, so the corrected code must run it again. */
  hasInvalidCall?: boolean;
  /** A step inside this one was rejected by an abort, which this one may have caught. */
  hasSeenAbort?: boolean;
  hasRecord?: boolean;
  /** Set if the leader has withheld its start: the number of records before that request. */
  withheldAfter?: number | undefined;
  /** The number of records before it first asked for its limits, and whether it must wait for them. */
  askedAfter?: number | undefined;
  isLimited?: boolean;
  isConcurrent?: true;
  /** Set once a step's function has ended. */
  timing?: StepTiming | undefined;
  /** Set once a step with options has begun. */
  policy?: StepPolicy;
  try?: StepTry;
  /** Resolves if this step or one around it has timed out, and its grace period has expired. */
  overdue?: Promise<undefined> | undefined;
  /** Set for a new child. It may end soon, unless it needs what this attempt holds. */
  child?: "quick" | "heldUp";
}

/** An error is built only when it is delivered, because from then on the function may continue past it. */
export type Outcome = { readonly value: unknown } | { readonly errorOf: () => unknown };

/** A `stopWaiting` shares the name of its wait, so its key gets a suffix. Names cannot contain line breaks. */
export function keyOf(type: CallType, name: string): string {
  return type === "stop" ? `${name}\nstop` : name;
}

/** The innermost comes first. */
export function stepsAround({ parent }: Call): Call[] {
  return parent ? [parent, ...stepsAround(parent)] : [];
}

export function isWithinOnce(call: Call | undefined): boolean {
  if (call === undefined) return false;
  return (call.policy?.once === true && !call.isWithdrawn) || isWithinOnce(call.parent);
}
