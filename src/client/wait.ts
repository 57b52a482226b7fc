// Abortable waits.

import type { SkeinError } from "../protocol/errors.ts";

/** Lets the calls of a task wait out an outage or a lack of room, and keeps that time from counting against the task. */
export interface OutageTolerance {
  /** Wraps a promise that waits for the cluster, and settles with it. */
  during<T>(wait: Promise<T>): Promise<T>;
  /** Called with a description of the cause whenever a request fails. With `awaitsRoom`, the task releases its permit. */
  failed(cause: string, awaitsRoom?: boolean): void;
}

/** Notes a refusal that `lacksRoom`. Congestion asks for a pause of only 1 s, and would grow if more tasks started. */
export function noteNoRoom(patience: OutageTolerance, error: SkeinError): void {
  const isCongestion = error.code === "overloaded" && (error.details.retryAfter ?? 0) <= 1;
  patience.failed(error.message, !isCongestion);
}

/** Notes a failure that `isOutage`. The backlog that fills a disk may need the task's permit to drain. */
export function noteOutage(
  patience: OutageTolerance,
  error: SkeinError,
  cause = error.message,
): void {
  patience.failed(cause, error.code === "journal_full");
}

/** The longest delay that `setTimeout` supports. A longer timer fires immediately. */
export const timerMsMax: number = 2 ** 31 - 1;

/** Resolves after `ms`; rejects with the signal's reason as soon as it is aborted. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(abortReason(signal));
    const timer = setTimeout(() => {
      forget?.();
      resolve();
    }, ms);
    const forget =
      signal &&
      onAbort(signal, () => {
        clearTimeout(timer);
        reject(abortReason(signal));
      });
  });
}

export interface TimeLimit {
  readonly ms: number;
  readonly signal?: AbortSignal | undefined;
  /** While this returns true, the time does not pass. */
  readonly isPaused?: () => boolean;
}

const tickMs = 500;
/** A tick that is this late shows that the event loop was blocked. */
const lateMs = 100;
/** Bounds the repeated ticks, so that a call still times out if the event loop is always blocked. */
const repeatsMax = 20;

/**
 * Calls `end` when the time is up or the signal aborts. Call the returned function to cancel that. Time is counted in
 * ticks, and a late tick is repeated, because a blocked process could neither send the request nor read the response.
 */
export function atLimit({ ms, signal, isPaused }: TimeLimit, end: () => void): () => void {
  let timer: ReturnType<typeof setTimeout>;
  let repeats = 0;
  const wait = (leftMs: number): void => {
    const stepMs = Math.min(leftMs, tickMs);
    const dueAt = performance.now() + stepMs;
    timer = setTimeout(() => {
      if (signal?.aborted) end();
      else if (isPaused?.()) wait(leftMs);
      else if (performance.now() > dueAt + lateMs && repeats++ < repeatsMax) wait(leftMs);
      else if (leftMs > stepMs) wait(leftMs - stepMs);
      else end();
    }, stepMs);
  };
  wait(signal?.aborted ? 0 : ms);
  const forget = signal && onAbort(signal, end);
  return () => {
    clearTimeout(timer);
    forget?.();
  };
}

/** The signal's abort reason, wrapped in an Error if necessary. */
export function abortReason(signal: AbortSignal): Error {
  const reason: unknown = signal.reason;
  return reason instanceof Error ? reason : new Error("aborted", { cause: reason });
}

/**
 * One long-lived signal may be shared by any number of calls, so it gets a single listener. Node warns about
 * a leak above ten listeners, and `AbortSignal.any` keeps an entry per call for as long as the signal lives.
 */
const acts = new WeakMap<AbortSignal, Set<() => void>>();

/** Calls `act` once when the signal is aborted. Call the returned function to unsubscribe. */
export function onAbort(signal: AbortSignal, act: () => void): () => void {
  // Wrap the callback, because two callers may pass the same function.
  const own = () => act();
  const known = acts.get(signal) ?? listenTo(signal);
  known.add(own);
  return () => void known.delete(own);
}

function listenTo(signal: AbortSignal): Set<() => void> {
  const all = new Set<() => void>();
  acts.set(signal, all);
  const notify = () => {
    const now = [...all];
    all.clear();
    for (const act of now) act();
  };
  signal.addEventListener("abort", notify, { once: true });
  return all;
}

/** Returns an `onRefused` that reports why a call is waiting, once per error code. */
export function onceWaiting(say: (text: string) => void): (error: SkeinError) => void {
  const said = new Set<string>();
  return ({ code, message, details }) => {
    if (!details.waits || said.has(code)) return;
    said.add(code);
    say(`A call to the cluster is waiting. ${message}`);
  };
}
