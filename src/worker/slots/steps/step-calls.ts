// The members of `ctx` that belong to steps. They are plain functions, so a task can take them out of its context.

import type { StepRun } from "./step-run.ts";

export function stepCallsOf(run: StepRun) {
  const invoking =
    (isMany: boolean) => (name: string, task: unknown, input: unknown, options?: unknown) =>
      run.invoke({ name, task, input, options, isMany });
  return {
    step: (name: string, act: unknown) => run.step(name, act),
    sleep: (name: string, time: unknown) => run.wait("sleep", name, time),
    waitFor: (name: string, options?: { readonly timeout?: unknown }) =>
      run.wait("wait", name, options?.timeout),
    stopWaiting: (name: string) => run.stopWaiting(name),
    invoke: invoking(false),
    invokeAll: invoking(true),
  };
}

export type SlotStepCalls = ReturnType<typeof stepCallsOf>;
