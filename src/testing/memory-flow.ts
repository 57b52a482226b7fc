// The state that the tasks of one `runTask` share: other jobs, stubbed steps, the cancellation, the error that parks the
// flow, and failed undos.

import { SkeinError } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import { endReasons } from "../protocol/model.ts";
import { toTaskError } from "../worker/outcomes/task-errors.ts";
import { stepCall, stepCallsOf, type SlotStepCalls } from "../worker/steps/step-calls.ts";
import type { StepRun } from "../worker/steps/step-run.ts";
import type { Judge } from "../options/checker/invalid-call.ts";
import { never } from "../worker/steps/step-port.ts";
import { isListed } from "../worker/steps/changes.ts";
import { MemoryBatches } from "./memory-batches.ts";
import { MemoryJobs } from "./memory-jobs.ts";
import type { RunTaskOptions } from "./run-task-types.ts";
import { checkStepStubs } from "./unused-options.ts";

type FlowOptions = Pick<RunTaskOptions, "cancelAt" | "children" | "steps">;

export class MemoryFlow {
  readonly jobs: MemoryJobs;
  readonly batches = new MemoryBatches();
  /** The names of all invokes and of their tasks. */
  readonly invoked: Set<string>;
  /** Rejects if a task of the flow is parked. */
  readonly refusal: Promise<never>;
  #refuse: (error: SkeinError) => void = () => {};
  readonly #failedUndos: SkeinError[];
  readonly #stubs: NonNullable<RunTaskOptions["steps"]>;
  /** The names of all steps that were called. */
  readonly #steps: Set<string>;
  readonly #cancelAt: string | undefined;
  readonly #cancel = new AbortController();

  constructor({ cancelAt, children, steps }: FlowOptions, above?: MemoryFlow) {
    this.#cancelAt = cancelAt;
    this.jobs = above?.jobs ?? new MemoryJobs(children);
    this.#stubs = { ...steps };
    this.#steps = above ? above.#steps : new Set();
    this.invoked = above?.invoked ?? new Set();
    this.#failedUndos = above ? above.#failedUndos : [];
    if (above) this.#refuse = above.#refuse;
    this.refusal = above?.refusal ?? new Promise((_, reject) => (this.#refuse = reject));
  }

  get cancelled(): AbortSignal {
    return this.#cancel.signal;
  }

  /** An undo is a separate job, so the flow's cancellation does not affect it. */
  forUndo(): MemoryFlow {
    return new MemoryFlow({ steps: this.#stubs }, this);
  }

  /** As on a cluster, a parked task never ends, so no undo runs and its parent catches nothing. */
  park(refusal: SkeinError): Promise<never> {
    this.#refuse(refusal);
    return never();
  }

  reached(call: string): void {
    if (call === this.#cancelAt) this.#cancel.abort(cancelError(endReasons.cancelled.text));
  }

  /** Triggers the cancellation once the step's function has begun. */
  watching(run: StepRun): SlotStepCalls {
    const calls = stepCallsOf(run);
    const judge: Judge = ({ error }) => run.refuseCall(error, { isStepCall: true });
    const step: SlotStepCalls["step"] = (name, own, options) => {
      const act = this.#stubOf(name) ?? own;
      if (name !== this.#cancelAt) return calls.step(name, act, options);
      const cancelling = (...given: unknown[]) => {
        queueMicrotask(() => this.reached(name));
        // The cast is safe, because `act` has the type of `ctx.step`.
        return (act as (...given: unknown[]) => unknown)(...given);
      };
      return calls.step(name, cancelling, options);
    };
    return {
      step: stepCall("step", step, judge),
      sleep: stepCall("sleep", calls.sleep, judge),
      waitFor: stepCall("waitFor", calls.waitFor, judge),
      stopWaiting: stepCall("stopWaiting", calls.stopWaiting, judge),
      unrecorded: stepCall("unrecorded", calls.unrecorded, judge),
      invoke: stepCall("invoke", calls.invoke, judge),
      invokeAll: stepCall("invokeAll", calls.invokeAll, judge),
      invokeAllSettled: stepCall("invokeAllSettled", calls.invokeAllSettled, judge),
    };
  }

  /** The step's own name takes precedence over a pattern. */
  #stubOf(name: string): (() => unknown) | undefined {
    // The engine refuses such a name.
    if (typeof name !== "string") return undefined;
    this.#steps.add(name);
    const stubs = Object.entries(this.#stubs);
    const [, stub] =
      stubs.find(([key]) => key === name) ?? stubs.find(([key]) => isListed([key], name)) ?? [];
    return stub && (() => stub(name));
  }

  undoFailed(task: string, cause: unknown): void {
    const { name, message } = toTaskError(cause);
    const text = `the undo of ${task} failed: ${name}: ${message}`;
    this.#failedUndos.push(new SkeinError("task_failed", text, { cause }));
  }

  /**
   * Call this when the task has ended. It fails the test if a requested cancellation never happened, or if an undo
   * failed.
   */
  check(): void {
    checkStepStubs(Object.keys(this.#stubs), this.#steps);
    const [failure] = this.#failedUndos;
    if (failure) throw failure;
    if (this.#cancelAt === undefined || this.cancelled.aborted) return;
    const message = `The task finished without reaching ${JSON.stringify(this.#cancelAt)}, so it was not cancelled.`;
    throw new SkeinError("usage", message, {
      hint: "Set cancelAt to the name of a step, wait or invoke that this input reaches.",
    });
  }
}

export function cancelError(why: string): SkeinError {
  return new SkeinError("task_failed", `The task did not succeed: ${why}.`);
}

export function abortError(why: string): Error {
  return Object.assign(new Error(why), { name: "AbortError" });
}

/**
 * As in a slot, a cancellation aborts the attempt, and abandons it after the grace period. Returns a function that stops
 * listening.
 */
export function onCancel(
  stop: AbortSignal,
  { abort, kill }: Record<"abort" | "kill", (error: Error) => void>,
): () => void {
  let grace: NodeJS.Timeout | undefined;
  const cancel = () => {
    const error = abortError(endReasons.cancelled.text);
    abort(error);
    grace = setTimeout(kill, limits.killGraceMs, error);
  };
  stop.addEventListener("abort", cancel);
  return () => {
    stop.removeEventListener("abort", cancel);
    clearTimeout(grace);
  };
}
