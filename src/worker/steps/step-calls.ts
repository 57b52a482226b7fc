// The members of `ctx` that belong to steps. They are plain functions, so a task can take them out of its context.
// A call begins only after the earlier records have been read, so its arguments are copied here (Y4).

import { checked } from "../../options/checker/check-call.ts";
import type { Judge } from "../../options/checker/invalid-call.ts";
import { contextSignatures } from "../../options/context-signatures.ts";
import { capture, captureInputs } from "../../values/capture.ts";
import type { StepRun } from "./step-run.ts";

export function stepCallsOf(run: StepRun) {
  const invoking =
    (isMany: boolean, isSettled = false) =>
    (name: string, task: unknown, input: unknown, options?: unknown) =>
      run.invoke({
        name,
        task,
        input: isMany ? captureInputs(input) : capture(input),
        options: capture(options),
        isMany,
        isSettled,
      });
  return {
    step: (name: string, act: unknown, options?: unknown) =>
      run.step(name, act, capture(options ?? undefined)),
    sleep: (name: string, time: unknown) => run.wait("sleep", name, capture(time)),
    waitFor: (name: string, options?: { readonly timeout?: unknown }) =>
      run.wait("wait", name, capture(options?.timeout)),
    stopWaiting: (name: string) => run.stopWaiting(name),
    unrecorded: (act: unknown) => run.unrecorded(act),
    invoke: invoking(false),
    invokeAll: invoking(true),
    invokeAllSettled: invoking(true, true),
  };
}

export type SlotStepCalls = ReturnType<typeof stepCallsOf>;

/**
 * The `judge` for invalid arguments is passed explicitly, because a shared limiter may make the call in the async
 * context of another attempt.
 */
export function stepCall<Given extends unknown[], Result>(
  name: keyof SlotStepCalls,
  call: (...given: Given) => Result,
  judge: Judge,
) {
  return checked(`ctx.${name}`, contextSignatures[name], call, judge);
}
