// Moves the steps that are between two tries, and the calls of `ctx.stopWaiting` that end them. step-backoffs.ts says
// what is due, and step-run.ts gives this a part in each of its turns.

import { isRetryAfter } from "../../../protocol/data/retry-after.ts";
import { isFinalError } from "../common/task-errors.ts";
import type { CallOrder } from "./call-order.ts";
import type { StepBackoffs } from "./step-backoffs.ts";
import type { Call } from "./step-call.ts";
import type { StepErrors } from "./step-errors.ts";
import type { StepLog } from "./step-log.ts";
import { nodeTimers, type FunctionEnd, type StepHost } from "./step-port.ts";
import { cannotStop } from "./step-texts.ts";
import type { StepWork } from "./step-work.ts";

export interface PendingTriesOptions {
  readonly host: StepHost;
  readonly log: StepLog;
  readonly order: CallOrder;
  readonly errors: StepErrors;
  readonly backoffs: StepBackoffs;
  readonly work: StepWork;
  /** The unsettled calls, except for the steps that are running. */
  readonly calls: Set<Call>;
  readonly begin: (call: Call) => Promise<void>;
  readonly whileBusy: (act: () => Promise<unknown>) => Promise<void>;
  readonly condemn: (error: unknown) => void;
}

export class PendingTries {
  readonly #o: PendingTriesOptions;
  #cancelYield: (() => void) | undefined;

  constructor(options: PendingTriesOptions) {
    this.#o = options;
  }

  get steps(): Call[] {
    return [...this.#o.calls].filter(({ state }) => state === "failed" || state === "parked");
  }

  /** Takes over a `stopWaiting` if it names a step. @throws SkeinError `not_yet` */
  takeStop(stop: Call): boolean {
    const { host, log, order, work } = this.#o;
    const { name } = stop;
    const hasFinished = log.finished(name) !== undefined && !log.find("child", name);
    const isStep = hasFinished || this.#stepNamed(name) || order.hasRecordedStep(name);
    // An event that was never awaited may share its name with a step.
    if (!isStep || log.find("event", name) || log.find("wait", name)) return false;
    if (!host.hasLevel11) throw cannotStop(name);
    work.stopped.add(name);
    stop.state = "stopping";
    return true;
  }

  #stepNamed(name: string): Call | undefined {
    const { calls, work } = this.#o;
    const isNamed = (call: Call) => call.name === name && call.request.type === "step";
    return [...calls, ...work.unrecorded].find(isNamed);
  }

  /** Records each stop whose step is not running. */
  recordStops(): void {
    const { calls, work, whileBusy } = this.#o;
    for (const stop of calls) {
      const step = stop.state === "stopping" && this.#stepNamed(stop.name);
      if (step === false || step?.state === "new" || step?.state === "held") continue;
      // It may have run in the lost batches, so it is awaited like a running try.
      if (step?.withheldAfter !== undefined) continue;
      if (step) step.state = "open";
      stop.state = "new";
      void whileBusy(() => work.recordStop(stop, step).then(() => (stop.state = "open")));
    }
  }

  /** Call this when the running function has received every outcome that it can. Returns true if it has acted. */
  advance(): boolean {
    const { host, backoffs } = this.#o;
    const due = this.steps.filter((step) => backoffs.isDue(step));
    const ready = due.filter((step) => step.failure ?? !backoffs.mustYield(step));
    if (ready.length === due.length) this.stopYielding();
    else {
      // A branch that stays busy must not keep a step from its tries.
      const { timers = nodeTimers, quietMs } = host;
      this.#cancelYield ??= timers.after(quietMs, () => void this.retryDue());
    }
    return this.#retry(ready);
  }

  /** Call this when the function has nothing else to do, so that no try needs to yield. Returns true if any was due. */
  retryDue(): boolean {
    this.stopYielding();
    return this.#retry(this.steps.filter((step) => this.#o.backoffs.isDue(step)));
  }

  stopYielding(): void {
    this.#cancelYield?.();
    this.#cancelYield = undefined;
  }

  /** Fails the attempt if one of these steps has failed in it, and says so. */
  failAttempt(steps: readonly Call[] = this.steps): boolean {
    const failure = steps.find((step) => step.failure)?.failure;
    if (failure) this.#o.condemn(failure.error);
    return failure !== undefined;
  }

  #retry(steps: readonly Call[]): boolean {
    if (this.failAttempt(steps)) return true;
    for (const step of steps) {
      step.state = "new";
      void this.#o.whileBusy(() => this.#o.begin(step));
    }
    return steps.length > 0;
  }

  /** Call this in each turn after the function has ended. The job must wait for the steps that this leaves pending. */
  afterEnd(end: FunctionEnd): void {
    const { calls, log, backoffs, work, whileBusy } = this.#o;
    for (const step of this.steps) {
      const isDropped = backoffs.isOvertaken(step);
      if (isDropped && !log.pendingRetry(step.name)?.wasDropped)
        void whileBusy(() => work.mark(step, "dropped"));
      if (isDropped || this.#isRetried(end)) calls.delete(step);
    }
    this.retryDue();
  }

  /** Whether the function's own error leads to another attempt. That has its own backoff, which no step may shorten. */
  #isRetried(end: FunctionEnd): boolean {
    const { host, errors } = this.#o;
    if ("value" in end || errors.isOutcome(end.error)) return false;
    return isRetryAfter(end.error) || !(host.isLast() || isFinalError(end.error, host.finalErrors));
  }
}
