// Decides whether a function or a step that has just returned was interrupted (K14).
//
// Code that is told to stop often returns what it has so far: a loop checks the signal, and a model's stream ends
// without an error. Such a value looks like a complete one, so Skein asks only whether the code could see the abort.
// That holds for the entire attempt, because a signal that was read once can be passed anywhere. Code that could not
// see the abort has finished its work, however late, and has succeeded. A failure would repeat that work.

import { asError } from "../../../lib/as-error.ts";
import { timeoutCodes } from "../common/wire.ts";
import { interruptedResult } from "../../steps/step-texts.ts";
import { abortError, type AttemptHost, type RunnerAttempt, warn } from "./slot-attempt.ts";

/** Returns the abort that the attempt's code may have seen by now. */
export function interruptionOf({ scope }: AttemptHost, attempt: RunnerAttempt): Error | undefined {
  if (attempt.abort && (attempt.canSeeAbort ?? attempt.wasRefused))
    return abortError(attempt.abort);
  // An app that is stopped during an attempt is told so through the signal of `setup` and SIGTERM.
  if (scope.end.signal.aborted) return asError(scope.end.signal.reason);
  if (scope.end.signalledAt > attempt.startedAt)
    return new Error("its process was told to terminate");
  return attempt.skein?.interruption;
}

/** Call this when a function without steps has returned. The attempt must fail with the error that it returns. */
export function checkReturn(host: AttemptHost, attempt: RunnerAttempt): Error | undefined {
  const error = interruptionOf(host, attempt);
  if (error) warn(host, attempt, interruptedResult(error));
  return error;
}

/**
 * Call this when an attempt succeeds. If it ran past its timeout, only a warning shows that the timeout had no effect.
 */
export function warnIfLate(host: AttemptHost, attempt: RunnerAttempt): void {
  const { abort } = attempt;
  if (!abort || !timeoutCodes.includes(abort.code)) return;
  const text = `The task returned after its attempt was aborted (${abort.reason}). It had not read ctx.signal, so it has succeeded. To stop it in time, pass ctx.signal to what it awaits.`;
  warn(host, attempt, text);
}
