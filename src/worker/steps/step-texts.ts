// The errors and warnings for a function that misuses its steps. Each names the step and says what to do.

import { SkeinError } from "../../protocol/errors.ts";
import { timeSpan } from "../../text/format.ts";
import { toTaskError } from "../outcomes/task-errors.ts";

/** The name of the record of the parsed input. */
export const defaultsName = "input";

export function invalid(message: string, hint: string): SkeinError {
  return new SkeinError("invalid", message, { hint });
}

export function noFunction(name: string): SkeinError {
  return invalid(`The step ${quoted(name)} has no function.`, "Use ctx.step(name, () => …).");
}

export function unrecordedWithoutFunction(): SkeinError {
  return invalid(
    "ctx.unrecorded needs a function.",
    "Use ctx.unrecorded(() => secrets.get(name)).",
  );
}

export function usedTwice(name: string): SkeinError {
  const hint =
    "Give each step a name that is unique, and the same in every replay. In a loop, append the item's id, or the iteration number if the loop is sequential and its items never change.";
  return invalid(`The name ${quoted(name)} is used for two steps.`, hint);
}

/** A second wait cannot reopen the event, because a sender in between has been told that it is late (Q4). */
export function awaitedTwice(name: string): SkeinError {
  const message = `The name ${quoted(name)} is used for two steps, and an event can be awaited only once.`;
  const hint =
    "To send a reminder, call ctx.waitFor once with the entire timeout, race its promise with ctx.sleep, and then await that promise again. For a series of events, append a number to the name.";
  return invalid(message, hint);
}

export function waitInsideStep(name: string, step: string): SkeinError {
  const message = `${quoted(name)} waits inside the step ${quoted(step)}.`;
  return invalid(message, "A step runs in one process. Wait before or after the step.");
}

export function nextInsideStep(step: string): SkeinError {
  const message = `The app's wrap called next() inside the step ${quoted(step)}.`;
  return invalid(message, "Call next() before or after the step.");
}

export function tooLate(name: string): SkeinError {
  const message = `The step ${quoted(name)} was called after its task had returned or thrown.`;
  return new SkeinError("attempt_over", message, { hint: "Await every step." });
}

export function tooLateForWrap(name: string): SkeinError {
  const message = `The app's wrap used the step or wait ${quoted(name)} after next() had settled.`;
  const hint = "Await it before next(), or do the work without a step.";
  return new SkeinError("attempt_over", message, { hint });
}

export function cutOff(): SkeinError {
  return new SkeinError("attempt_over", "The task returned or threw during this wait.", {
    hint: "Await every wait.",
  });
}

export function retryInGang(name: string): SkeinError {
  const message = `The step ${quoted(name)} cannot have retry, because the members of a gang are retried together.`;
  return invalid(message, "Set retry on the task instead.");
}

export function retryInsideOnce(name: string): SkeinError {
  const message = `The step ${quoted(name)} cannot have retry, because it is inside a step with once.`;
  return invalid(message, "Move it before or after that step.");
}

export function endlessRetry(name: string): SkeinError {
  const message = `The step ${quoted(name)} has a backoff of 0, and the unlimited attempts of its undo.`;
  return invalid(message, "Give its retry a number of attempts, or a longer backoff.");
}

export function timedOut(name: string, ms: number): Error {
  const message = `The step ${quoted(name)} exceeded its timeout of ${timeSpan(ms)}.`;
  return Object.assign(new Error(message), { name: "TimeoutError" });
}

export function finishedLate(name: string): string {
  return `The step ${quoted(name)} returned after its timeout. It never read its signal, so it counts as finished. Pass the signal to what it awaits.`;
}

export function overdue(name: string): Error {
  const message = `The step ${quoted(name)} is still running after a timeout, so its attempt is being stopped.`;
  const hint =
    "Pass the step's signal to what it awaits: ctx.step(name, ({ signal }) => …, options).";
  return Object.assign(new Error(message), { name: "StepOverdue", hint });
}

export function outcomeUnknown(name: string, timeout?: Error): SkeinError {
  const why = timeout ? "exceeded its timeout" : "began, but its outcome was not recorded";
  const message = `The step ${quoted(name)} ${why}. It may have taken effect, and is not run again because it has once.`;
  const hint = `Catch this error and ask the other system what happened, or check it yourself. If it had no effect, retry the job with --from ${quoted(name)}, or with --from-start if it has an undo.`;
  return Object.assign(new SkeinError("outcome_unknown", message, { hint, cause: timeout }), {
    final: true,
  });
}

export function claimRefused(name: string, holder: string): SkeinError {
  const message = `The step ${quoted(name)} may already have taken effect in job ${holder}, which is another run of the same work. It is not run again because it has once.`;
  const { code, hint } = outcomeUnknown(name);
  return Object.assign(new SkeinError(code, message, { hint }), { final: true });
}

export function notCalled(name: string): string {
  return `The start of the step ${quoted(name)} was recorded, but it was aborted before its function was called. A replay cannot know that, and throws outcome_unknown.`;
}

/** The returned error lacks the mark of `ctx.retryAfter`, so the slot does not defer the task. */
export function cannotDefer(name: string, { name: errorName, message }: Error): Error {
  const text = `The step ${quoted(name)} threw ctx.retryAfter (${message}), but once allows no second try.`;
  const hint =
    "If the provider has done nothing, take noEffect from the step's argument, and throw noEffect(ctx.retryAfter(…)).";
  return Object.assign(new Error(text), { name: errorName, hint, final: true });
}

export function cannotStopChild(name: string): SkeinError {
  const message = `ctx.stopWaiting cannot stop the invoke ${quoted(name)}, whose child may still have its effect.`;
  return invalid(message, "Await the invoke, and put the deadline inside the child.");
}

export function stoppedUnknown(name: string): SkeinError {
  const message = `The step ${quoted(name)} was stopped without having succeeded, but a call with once has begun in it and may have taken effect.`;
  const { hint } = outcomeUnknown(name);
  return Object.assign(new SkeinError("outcome_unknown", message, { hint }), { final: true });
}

export function stoppedAfterTimeout(name: string): SkeinError {
  const message = `The step ${quoted(name)} was stopped without having succeeded, but one of its tries has timed out and may have taken effect.`;
  const hint =
    "Catch this error, and reverse the step by its key or ask the other system what happened.";
  return Object.assign(new SkeinError("outcome_unknown", message, { hint }), { final: true });
}

export function stepStopped(name: string): Error {
  const message = `ctx.stopWaiting has ended the remaining tries of the step ${quoted(name)}.`;
  return Object.assign(new Error(message), { name: "StepStopped", final: true });
}

export function droppedByLostCommits(name: string): string {
  return `The task ended while lost commits held back its step ${quoted(name)}. The step will not begin, but it may have run in the lost batches.`;
}

export function droppedTries(name: string): string {
  return `The step ${quoted(name)} had tries left when the task ended, and will not get them. Await it if it must succeed, or end it with ctx.stopWaiting.`;
}

export function unusable(name: string, why: string): SkeinError {
  const message = `The value of step ${quoted(name)} cannot be recorded: ${why}`;
  return invalid(
    message,
    "Return only the parts that you need, such as its status or its parsed body.",
  );
}

export function unusableWarning(name: string, why: string): string {
  return `The step ${quoted(name)} has finished, but its value cannot be recorded, so any use of it throws: ${why}`;
}

export function interruptedStep(
  name: string,
  why: string,
  { isTimeout, isOnce }: { readonly isTimeout: boolean; readonly isOnce: boolean },
): string {
  const next = isOnce
    ? "It is not run again."
    : "If the task continues, the step runs again with the same key.";
  return `The step ${quoted(name)} returned after ${isTimeout ? "a timeout" : "its attempt was aborted"} (${why}), so its value may be incomplete. Only an undo gets that value. ${next}`;
}

export function interruptedResult({ message }: Error): string {
  return `The task returned after its attempt was aborted (${message}), so its result may be incomplete and was discarded.`;
}

export function skippedStep(name: string): string {
  return `The step ${quoted(name)} was skipped. No step begins after a cancel or a timeout, even in a catch or finally block. If it releases or reverses something, move it to the task's undo.`;
}

export function awaitedText(names: readonly string[]): string {
  const [first] = names;
  const next = first === undefined ? "its next step" : quoted(first);
  return `it is replaying, and is waiting for the function to reach ${next}`;
}

/** An abandoned function's error does not fail the task, so it is only logged. */
export function lateError(error: unknown): string {
  const { name, message } = toTaskError(error);
  return `Ignored an error thrown after the task was suspended: ${name}: ${message}`;
}

function quoted(name: string): string {
  return JSON.stringify(name);
}

export function usesInsideStep(name: string, parent: string): SkeinError {
  return invalid(
    `The step ${JSON.stringify(name)} uses a limit, so it may have to wait, which it cannot inside the step ${JSON.stringify(parent)}.`,
    "Call it outside that step, or move its uses to the outer step.",
  );
}
