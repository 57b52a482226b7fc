// Keeps an attempt's unawaited calls from crashing its process with an unhandled rejection.

import { handledIf } from "../../../lib/handled.ts";
import { isInstance } from "../../../lib/untrusted.ts";
import { isAttemptOver } from "../../../protocol/errors.ts";

/** A question failed because its attempt is being ended, or has ended. */
export class Unanswered extends Error {
  override readonly name = "AbortError";
  readonly seq: number;

  constructor(seq: number, message: string) {
    super(message);
    this.seq = seq;
  }
}

/** Settles as the call does. If it fails only because its attempt is over, that is never an unhandled rejection. */
export function handledIfOver<T>(call: Promise<T>): Promise<T> {
  return handledIf(call, isOfEndedAttempt);
}

export function isOfEndedAttempt(error: unknown): boolean {
  return isAttemptOver(error) || isInstance(error, Unanswered);
}
