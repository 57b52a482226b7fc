// The errors and warnings for a function that misuses its steps. Each names the step and says what to do.

import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { toTaskError } from "../common/task-errors.ts";
import type { Gap } from "./step-errors.ts";

/** The name of the record of the parsed input. */
export const defaultsName = "input";

export function invalid(message: string, hint: string): SkeinError {
  return new SkeinError("invalid", message, { hint });
}

export function noFunction(name: string): SkeinError {
  return invalid(`The step ${quoted(name)} has no function.`, "Use ctx.step(name, () => …).");
}

export function usedTwice(name: string): SkeinError {
  const hint = "Give each step a unique name. In a loop, append the iteration number.";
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

export function tooManySteps(): SkeinError {
  const message = `A task can have at most ${limits.stepsMax} steps.`;
  return new SkeinError("too_large", message, {
    hint: "Enqueue a follow-up job to continue the work.",
  });
}

export function tooManyBytes(): SkeinError {
  const message = `A task's steps and events are limited to ${limits.stepBytesMax / 1_048_576} MiB of inline values.`;
  return new SkeinError("too_large", message, {
    hint: "Return smaller values from steps, or enqueue a follow-up job to continue the work.",
  });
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

export function notYet(what: string): SkeinError {
  const message = `${what} requires version 0.8.0 on masters and workers.`;
  return new SkeinError("not_yet", message, {
    hint: "Upgrade all masters, and restart this worker.",
  });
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

export function interruptedStep(name: string, why: string): string {
  return `The step ${quoted(name)} returned after its attempt was aborted (${why}), so its value may be incomplete. Only an undo gets that value. If the task continues, the step runs again with the same key.`;
}

export function interruptedResult({ message }: Error): string {
  return `The task returned after its attempt was aborted (${message}), so its result may be incomplete and was discarded.`;
}

export function refusedStep(name: string): string {
  return `The step ${quoted(name)} was skipped. No step begins after a cancel or a timeout, even in a catch or finally block. If it releases or reverses something, move it to the task's undo.`;
}

export function diverged({ step, what }: Gap, missing: string): SkeinError {
  const message =
    `A replay diverged after the step ${quoted(step)} failed, and did not reach ${quoted(missing)}. ` +
    `The function checked for ${what}, which the recorded error lacks.`;
  return new SkeinError("replay_diverged", message, { hint: gapAdvice });
}

export function gapWarning({ step, what }: Gap): string {
  return `The function checked for ${what} in the error from step ${quoted(step)}, but that detail was not recorded. ${gapAdvice}`;
}

const gapAdvice =
  "Declare the error's class with defineTask({ errors: [TheClass] }), or inspect the error inside the step and return what you need.";

export function skippedWarning(name: string): string {
  return `An earlier attempt called ${quoted(name)}, but this one has not. A branch must not depend on the time, on randomness or on a read whose result can change, and a read that runs concurrently with a pending wait must finish within a minute. Move such reads into a step.`;
}

export function doubtWarning(name: string): string {
  return `This replay is continuing without having reached ${quoted(name)}, which an earlier attempt called, and the code may have changed since. That is harmless if the call was removed or comes later. But if it depends on a race, another branch may have won this time. Put each branch's reads in steps.`;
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
