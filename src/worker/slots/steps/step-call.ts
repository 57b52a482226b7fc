// A call is one use of `ctx.step`, `ctx.sleep`, `ctx.waitFor`, `ctx.stopWaiting` or `ctx.invoke` in an attempt.

import type { StepTiming } from "../../../protocol/model/steps.ts";
import type { Burst } from "./call-order.ts";
import type { StepPolicy } from "./step-options.ts";
import type { Doom, Invocation } from "./step-port.ts";
import type { StepTry } from "./step-try.ts";

export type CallRequest = { readonly name: string } & (
  | { readonly type: "step"; readonly act: unknown; readonly options?: unknown }
  | { readonly type: "sleep" | "wait"; readonly when: unknown }
  | { readonly type: "stop" }
  | { readonly type: "child"; readonly invocation: Invocation }
);

export interface Call {
  readonly name: string;
  readonly key: string;
  readonly request: CallRequest;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** The step in whose function it was made. Only a call without one has a burst. */
  readonly parent: Call | undefined;
  readonly burst: Burst | undefined;
  /** How many calls had been settled before it. If more are now, the function may have continued without it. */
  readonly settledBefore: number;
  /**
   * A held call may not begin yet. An open one only waits for its record, or for its turn. A step between two tries is
   * failed or parked (step-backoffs.ts), and a `stopWaiting` is stopping until its step has an outcome. A withheld
   * call waits for the acknowledgement of a loss.
   */
  state: "new" | "held" | "open" | "failed" | "parked" | "withheld" | "stopping";
  /** The error of a failed step. */
  failure?: Doom;
  /** The position of the last sleep or event that has reached the function during this step's backoff. */
  timelyWait?: number;
  /** The function of this `once` step has reported that it had no effect. */
  isWithdrawn?: boolean;
  /** The number of the record that settles it, once that is known. */
  position?: number | undefined;
  hasNested?: boolean;
  /** A step inside this one was rejected by an abort, which this one may have caught. */
  hasSeenAbort?: boolean;
  hasRecord?: boolean;
  /** Set if the leader has withheld its start or stop: the number of records before that request. */
  withheldAfter?: number | undefined;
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

/** The innermost comes first. */
export function stepsAround({ parent }: Call): Call[] {
  return parent ? [parent, ...stepsAround(parent)] : [];
}

export function isWithinOnce(call: Call | undefined): boolean {
  if (call === undefined) return false;
  return (call.policy?.once === true && !call.isWithdrawn) || isWithinOnce(call.parent);
}
