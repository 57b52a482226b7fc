// Sends a single request until it gets a response or its call ends. It needs no order, so it has a channel to itself.

import { SkeinError } from "../../protocol/errors.ts";
import { backoffMs, retryDelayMs } from "../retry.ts";
import { abortReason, atLimit } from "../wait.ts";
import { Channel } from "./channel.ts";
import { isOutOfCapacity, refusedPauseMs, resendableMs } from "./refusals.ts";
import { isRetried, whyOver, withoutWait } from "./tries.ts";
import type { Limit, NamedRequest, Send } from "./tries.ts";

/** What a request is about, for its errors: a job with its caller's id, or words such as "queue mail". */
type Subject = { readonly id: string } | string;

export async function resend<T>(
  send: Send,
  request: NamedRequest,
  limit: Limit,
  subject: Subject,
): Promise<T> {
  const over = new AbortController();
  const stop = () => over.abort();
  let forget = atLimit({ ...limit, ms: limit.ms + (request.waitMs ?? 0) }, stop);
  let began = performance.now();
  let last: SkeinError | undefined;
  let [tries, refusals, sentAt, tookMs] = [0, 0, 0, 0];
  const tryOnce = () => {
    tries++;
    sentAt = performance.now();
    return send({ ...request, callMs: limit.ms }, over.signal);
  };
  const beforeResend = () => {
    if (refusals === tries && resendableMs(limit, began, tookMs) < 0) throw last;
  };
  const pauseMsAfter = (error: unknown) => {
    if (!isRetried(error, limit)) throw error;
    last = error;
    tookMs = request.waitMs ? 0 : performance.now() - sentAt;
    if (request.waitMs) {
      // A leader may die at the end of a long poll, so the timeout for finding the next leader starts only now.
      forget();
      forget = atLimit(limit, stop);
      began = performance.now();
      request = withoutWait(request);
    }
    return isOutOfCapacity(last)
      ? Math.max(retryDelayMs(0), refusedPauseMs(last, ++refusals, limit, began))
      : backoffMs(last, tries - 1);
  };
  const message = { signal: over.signal, send: tryOnce, pauseMsAfter, beforeResend };
  try {
    // Responses are trusted and not validated.
    return (await new Channel().send(message)) as T;
  } catch (error) {
    if (!over.signal.aborted) throw error;
    if (last && refusals === tries) throw limit.signal?.aborted ? abortReason(limit.signal) : last;
    throw unanswered(request.method, limit, last, subject);
  } finally {
    forget();
  }
}

export function unanswered(
  method: string,
  limit: Limit,
  last: SkeinError | undefined,
  subject: Subject,
) {
  const { signal } = limit;
  const id = typeof subject === "string" ? undefined : subject.id;
  const what = typeof subject === "string" ? subject : `job ${JSON.stringify(id)}`;
  const why = whyOver(limit, last);
  const details = {
    ...(id !== undefined && { id }),
    cause: signal?.aborted ? signal.reason : last,
  };
  if (method !== "GET") {
    const hint = `Check its state, or retry the call. ${last?.hint ?? ""}`.trim();
    const message = `It is unknown whether ${what} was changed: ${why}`;
    return new SkeinError("outcome_unknown", message, { ...details, hint });
  }
  if (signal?.aborted) return abortReason(signal);
  const hint = last?.hint ?? "Retry the call, or increase callTimeout.";
  return new SkeinError("unreachable", `Failed to read ${what}: ${why}`, { ...details, hint });
}
