// A participant is one of the clients whose submits and waits are multiplexed. A program has one, and a slot has one per
// attempt. Any participant can send a request on behalf of all, and that request includes the others' task tokens.

import { SkeinError, type ErrorCode } from "../protocol/errors.ts";
import { onAbort } from "./wait.ts";

/** Only the client of an attempt has these fields. */
export interface Participant {
  readonly pass?: string | undefined;
  /** Aborts when the attempt ends. */
  readonly over?: AbortSignal | undefined;
}

/** Calls `act` when a caller aborts or its attempt ends. Returns a function that unsubscribes. */
export function onGone(
  { over }: Participant,
  signal: AbortSignal | undefined,
  act: () => void,
): () => void {
  const [first, second] = [signal && onAbort(signal, act), over && onAbort(over, act)];
  return () => {
    first?.();
    second?.();
  };
}

/** A proxy may be reconfigured while a program runs, so it tries the route again after this long. */
const blockedMs = 60_000;

/** A proxy does not pass the route, or a request of this size. */
const blockingCodes: readonly ErrorCode[] = ["not_found", "too_large"];

/** Remembers that a route for many jobs cannot be used, so that its callers send a request per job. */
export class BlockedRoute {
  #until = 0;

  get isBlocked(): boolean {
    return this.#until > 0 && performance.now() < this.#until;
  }

  note(error: unknown): void {
    if (error instanceof SkeinError && blockingCodes.includes(error.code))
      this.#until = performance.now() + blockedMs;
  }
}

/** Whether a call has run out of retries during an outage. The client of an attempt never does. */
export function hasGivenUp({ pass }: Participant, error: unknown): error is SkeinError {
  if (pass !== undefined || !(error instanceof SkeinError)) return false;
  return error.kind.retryable && error.code !== "internal";
}
