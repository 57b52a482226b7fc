// The common parts of all calls about named jobs: one try of a request, and the time limit of a call.

import { parseDuration } from "../../protocol/units/duration.ts";
import { invalid, SkeinError } from "../../protocol/errors.ts";
import { isRetryable } from "../retry.ts";
import type { RequestOrder } from "../transport.ts";
import type { TimeLimit } from "../wait.ts";
import type { NamedCallOptions } from "./types.ts";

export interface NamedRequest {
  readonly method: string;
  readonly path: string;
  /** JSON. */
  readonly body?: string | undefined;
  /** Idempotency-Key. */
  readonly key?: string | undefined;
  /** How long the master may hold the request before it responds. */
  readonly waitMs?: number | undefined;
  /** The `callTimeout` of its call, which determines how long a silence may last. */
  readonly callMs?: number | undefined;
  readonly order?: RequestOrder | undefined;
  /** The response has server-sent events, and the call resolves to a `ReadBody`. */
  readonly streams?: boolean | undefined;
}

/** A request on its way through the task that makes it, if any. */
export interface CallRequest extends NamedRequest {
  /** If a task makes the request, the slot adds the `SenderFields` for these options to its body. */
  readonly withSender?: { readonly tenant?: string | null | undefined } | undefined;
}

/** The same request, without the wait. */
export function withoutWait({ method, path, body, key }: NamedRequest): NamedRequest {
  return { method, body, key, path: path.replace(/(?<=[?&]wait=)\d+$/, "0") };
}

/** Sends a request once, and returns the JSON of the response. After a failure it chooses the next master. */
export type Send = (request: NamedRequest, signal: AbortSignal) => Promise<unknown>;

/** Makes one request about a queue or a schedule, with all its tries. `subject` names that in errors. */
export type SendNamed = (
  request: CallRequest,
  subject: string,
  options?: NamedCallOptions,
) => Promise<unknown>;

export interface Limit extends TimeLimit {
  /** Decides whether the call is retried after an error. By default, every retryable error is. */
  readonly retries?: (error: SkeinError) => boolean;
  /** With `isPaused`: when the timeout last resumed running, or Infinity while it is paused. */
  readonly runsSince?: () => number;
  /** The call is a task's, and waits for room for as long as that takes (P12). */
  readonly awaitsRoom?: boolean;
}

/** @throws SkeinError `invalid`, or the reason of a signal that is aborted already */
export function limitOf({ callTimeout = 5_000, signal }: NamedCallOptions): Limit {
  signal?.throwIfAborted();
  const ms = parseDuration(callTimeout, "callTimeout");
  if (ms > 0) return { ms, signal };
  throw invalid("callTimeout must be greater than 0.", 'Pass a duration such as "2s".');
}

export function isRetried(error: unknown, limit?: Limit): error is SkeinError {
  return error instanceof SkeinError && (limit?.retries?.(error) ?? isRetryable(error));
}

/** The end of a sentence that says why a call got no response. */
export function whyOver({ ms, signal }: Limit, last: SkeinError | undefined): string {
  const end = signal?.aborted ? "the call was aborted." : `no leader responded within ${ms} ms.`;
  return last ? `${end} Last error: ${last.message}` : end;
}
