// The result of deciding a request: success, or a refusal with its reason.

import type { ErrorCode } from "../protocol/errors.ts";

export type Answer<T = object> = ({ readonly ok: true } & T) | Refusal;

export interface Refusal {
  readonly ok: false;
  readonly code: ErrorCode;
  readonly message: string;
  readonly hint?: string;
  readonly retryAfter?: number;
  /** With `not_leading`: the leader's address. */
  readonly leader?: string;
  /** With `key_reused`: the job that was created with the key. */
  readonly job?: number;
  /** With `start_failed`: the kind of the version's failure. */
  readonly failure?: string;
  /** With `conflict` from a retry from a step: the steps that succeeded after it. */
  readonly laterSteps?: readonly string[];
  /** With `conflict` from a retry: `force` lifts it. */
  readonly needsForce?: true;
  /** With `stalled` from a task's submit: the child whose runs the leader must look up first (F2). */
  readonly lookUp?: { readonly first: string; readonly final: string | undefined };
}

export function refuse(
  code: ErrorCode,
  message: string,
  more: Omit<Refusal, "ok" | "code" | "message"> = {},
): Refusal {
  return { ok: false, code, message, ...more };
}
