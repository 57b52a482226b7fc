// Executes a call: it runs a step's function, begins a wait or submits a child, and decides what a failure means.
// call-loop.ts decides when.

import { isInstance } from "../../lib/untrusted.ts";
import { isRetryAfter } from "../../options/retry-after.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { failuresAfter } from "../../protocol/model/steps.ts";
import { unlimitedAttempts } from "../../protocol/model/unlimited-attempts.ts";
import { isFinalError } from "../outcomes/task-errors.ts";
import type { AttemptStatus } from "./attempt-status.ts";
import { runInScope } from "./call-scope.ts";
import type { CallTable } from "./call-table.ts";
import type { InvokeInputs } from "./invoke-inputs.ts";
import { NoEffect } from "./no-effect.ts";
import type { StepBackoffs } from "./step-backoffs.ts";
import { isWithinOnce, stepsAround, type Call, type CallRequest } from "./step-call.ts";
import { retriedLine, type StepErrors } from "./step-errors.ts";
import type { StepLog } from "./step-log.ts";
import { isBusyLoop, stepPolicyOf, type StepPolicy } from "./step-options.ts";
import type { FunctionEnd, Invocation, StepHost } from "./step-port.ts";
import { stoppedTooEarly } from "./refusals.ts";
import * as texts from "./step-texts.ts";
import { StepTry } from "./step-try.ts";
import { deadlineOf, finalIfLasting } from "./step-values.ts";
import type { LastTry, StepRecorder } from "./step-recorder.ts";
import type { UndoOutages } from "./undo-outages.ts";
import type { StepLimits } from "./step-limits.ts";
import type { StepUse } from "../../protocol/model/call-limits.ts";

export interface CurrentStep {
  readonly name: string;
  readonly isLastTry: boolean;
  readonly failures: number;
  /** Set if the step does not use the task's attempts. */
  readonly ownAttempts: number | undefined;
}

/** `ctx.failures`. The task's count can be below its step's, because a wait or a sibling that ends resets it. */
export function failuresIn(step: CurrentStep | undefined, taskFailures: number): number {
  if (!step) return taskFailures;
  return step.ownAttempts === undefined ? Math.max(step.failures, taskFailures) : step.failures;
}

interface StepWorkOptions {
  readonly host: StepHost;
  readonly log: StepLog;
  readonly calls: CallTable;
  readonly status: AttemptStatus;
  readonly errors: StepErrors;
  readonly backoffs: StepBackoffs;
  readonly recorder: StepRecorder;
  readonly inputs: InvokeInputs;
  readonly outages: UndoOutages;
  readonly limits: StepLimits;
}

export class StepWork {
  readonly #o: StepWorkOptions;
  readonly #recorder: StepRecorder;
  /** The functions that have outlasted the grace period of a timeout. Each promise also covers the record of a late value. */
  readonly #overdue = new Set<Promise<unknown>>();
  /** Set once the attempt has given up on those functions. */
  #isClosed = false;
  #abort: { readonly reason: unknown } | undefined;
  #cutOff: SkeinError | undefined;

  constructor(options: StepWorkOptions) {
    this.#o = options;
    this.#recorder = options.recorder;
  }

  get hasOverdue(): boolean {
    return this.#overdue.size > 0;
  }

  /** The next try must not run beside a function that has ignored its timeout. */
  async awaitOverdue(): Promise<void> {
    const { host, status } = this.#o;
    const ended = Promise.all(this.#overdue);
    await (host.onOverdue?.(status.failure?.error, ended) ?? ended);
    this.#isClosed = true;
  }

  get currentStep(): CurrentStep | undefined {
    const call = this.#o.calls.currentStep;
    if (!call) return undefined;
    const { name } = call;
    // With `once`, `retry` applies if the function withdraws its start, which only it can know.
    const attempts = call.policy?.retry ? call.policy.retry.attempts : ownAttemptsOf(call);
    const failures = this.#o.log.triesOf(name);
    return { name, isLastTry: this.#isLastTry(call, attempts), failures, ownAttempts: attempts };
  }

  abortSignals(reason: unknown): void {
    this.#abort ??= { reason };
    for (const call of this.#o.calls.running) call.try?.abort(reason);
  }

  /** The error for the waits that are open when the function ends while a step runs. */
  cutOff(): SkeinError {
    return (this.#cutOff ??= texts.cutOff());
  }

  // ── beginning ──────────────────────────────────────────────────────────────────────────

  /** Returns false if it has rejected the call. What it throws fails the attempt. */
  async begin(call: Call): Promise<boolean> {
    const { request, name } = call;
    switch (request.type) {
      case "step":
        this.#o.calls.begun.add(call);
        return this.#runStep(call, request).finally(() => {
          this.#o.calls.begun.delete(call);
          this.#o.log.flush();
        });
      case "child":
        return this.#submit(call, request.invocation);
      case "effect":
        await this.#recorder.record(call, { type: "skipped", name, value: "effect" });
        return true;
      case "stop":
        await this.#recorder.record(call, { type: "stopped", name, value: "" });
        return true;
      case "sleep":
      case "wait":
        await this.#recorder.record(call, {
          type: request.type,
          name,
          ...deadlineOf(name, request.when),
        });
        return true;
    }
  }

  async #runStep(call: Call, { act, options }: CallRequest & { type: "step" }): Promise<boolean> {
    const { name, parent } = call;
    if (typeof act !== "function") throw texts.noFunction(name);
    // This does not depend on the options, which a deploy may have removed (Q22).
    if (this.#o.log.find("started", name)) {
      await this.#recordLast(call, texts.outcomeUnknown(name), 1);
      return true;
    }
    if (options !== undefined) call.policy = this.#policyOf(call, options);
    if (this.#o.log.find("stopped", name) && !this.#o.log.find("event", name)) {
      // The `stopWaiting` may have meant an event of the same name, so only an irreversible step fails here.
      if (call.policy?.once) {
        await this.#recordLast(call, texts.stepStopped(name), 1);
        return true;
      }
      this.#o.status.refuse(stoppedTooEarly(name));
      return true;
    }
    const uses = call.policy?.uses;
    const early = uses && (await this.#takeLimits(call, uses));
    if (early !== undefined) return early;
    if (call.policy?.once && !timedOutAround(call)) await this.#recordStart(call);
    const outer = timedOutAround(call);
    if (outer) return cutShort(call, outer);
    const isWithheld = call.withheldAfter !== undefined;
    const holder = call.policy?.once && this.#o.log.find("started", name)?.value;
    if (uses && (isWithheld || holder)) this.#o.limits.giveBack(call, uses);
    if (isWithheld) return true;
    if (holder) {
      await this.#recordLast(call, texts.claimRefused(name, holder), 1);
      return true;
    }
    call.overdue = parent?.overdue;
    const given = call.policy ? [this.#beginTry(call, call.policy).argument] : [];
    const stopTiming = this.#o.host.timeStep?.(name, call.policy?.timeoutMs);
    this.#o.calls.running.add(call);
    const ending = runInScope({ owner: this.#o.host.bursts, step: call }, () => act(...given));
    const release = uses && this.#o.limits.hold(call, uses);
    const end = await (call.overdue ? Promise.race([ending, call.overdue]) : ending);
    if (end) release?.();
    else if (release) void ending.then(release).then(() => this.#o.log.flush());
    this.#o.calls.running.delete(call);
    call.timing = stopTiming?.();
    // The grace period continues for the nested steps that it has left running.
    if (!(call.try?.timeout && call.hasNested)) call.try?.stop();
    if (!end) return this.#giveUp(call, ending);
    if ("error" in end) return this.#threw(call, end.error);
    // A step with `once` cannot run again, so its value is kept even if its function has made an invalid or refused
    // call.
    if (call.hasInvalidCall && !call.policy?.once)
      return this.#threw(call, this.#o.status.failure?.error);
    return this.#returned(call, end.value);
  }

  /** Returns undefined if the step's function may be called now, and otherwise the result of `begin`. */
  async #takeLimits(call: Call, uses: readonly StepUse[]): Promise<boolean | undefined> {
    const { limits, status } = this.#o;
    const refusal = await limits.take(call, uses);
    if (call.isLimited) return true;
    if (refusal) await this.#recordLast(call, refusal, 1, { isFinal: true });
    else if (status.failure ?? status.isHalted) limits.giveBack(call, uses);
    else return undefined;
    return refusal !== undefined;
  }

  /** @throws SkeinError `invalid` */
  #policyOf(call: Call, options: unknown): StepPolicy {
    const { host } = this.#o;
    const { name, parent } = call;
    const policy = stepPolicyOf(name, options);
    const { retry } = policy;
    if (policy.uses && parent) throw texts.usesInsideStep(name, parent.name);
    if (retry && host.attemptsMax === undefined) throw texts.retryInGang(name);
    if (retry && isWithinOnce(parent)) throw texts.retryInsideOnce(name);
    if (retry && host.attemptsMax === unlimitedAttempts && isBusyLoop(retry))
      throw texts.endlessRetry(name);
    return policy;
  }

  /**
   * The step counts as running from here on. Every reason not to begin it is checked earlier, because once its start is
   * recorded, a function that is not called now can never run. So neither a drain nor the error of another step stops
   * it any more.
   */
  async #recordStart(call: Call): Promise<void> {
    const { host, status } = this.#o;
    // Its value would be discarded.
    const interruption = host.interruption?.();
    if (interruption) throw interruption;
    this.#o.calls.running.add(call);
    const { count, records } = this.#o.log;
    const ask = { type: "started", name: call.name, value: "", mayWait: true } as const;
    await this.#recorder.record(call, ask).finally(() => this.#o.calls.running.delete(call));
    call.hasRecord = records
      .slice(count)
      .some((one) => one.type === "started" && one.name === call.name);
    call.withheldAfter = call.hasRecord ? undefined : count;
    if (!call.hasRecord) return;
    if (this.#isStopped || timedOutAround(call)) host.warn(texts.notCalled(call.name));
    if (this.#isStopped) throw status.failure?.error;
  }

  #beginTry(call: Call, { timeoutMs }: StepPolicy): StepTry {
    const own = (call.try = new StepTry(this.#o.host));
    if (timeoutMs !== undefined) {
      const overdue = own.limit(call.name, timeoutMs, (error) => {
        for (const other of this.#o.calls.running)
          if (stepsAround(other).includes(call)) other.try?.abort(error);
      });
      call.overdue = call.overdue ? Promise.race([call.overdue, overdue]) : overdue;
    }
    if (this.#abort) own.abort(this.#abort.reason);
    return own;
  }

  async #returned(call: Call, value: unknown): Promise<boolean> {
    const { host, status } = this.#o;
    const abort = this.#interruptionOf(call);
    if (abort === undefined) {
      await this.#recorder.recordValue(call, value);
      return true;
    }
    const hasTimedOut = (timedOutAround(call) ?? call.try)?.timeout !== undefined;
    const isTimeout = hasTimedOut && !this.#isStopped && !host.interruption?.();
    if (!isTimeout) status.fail(abort);
    await this.#recorder.recordInterrupted(call, value, abort, isTimeout);
    if (isTimeout) return this.#threw(call, abort);
    call.reject(abort);
    return false;
  }

  /** The abort that the step's code may have seen. It can use the signals of the steps around it too (K14). */
  #interruptionOf(call: Call): unknown {
    const { host, status } = this.#o;
    const ofAttempt = call.hasSeenAbort ? status.failure?.error : host.interruption?.();
    if (ofAttempt !== undefined || !(call.try ?? call.parent)) return ofAttempt;
    const steps = [call, ...stepsAround(call)];
    return steps.findLast((step) => step.try?.interruption !== undefined)?.try?.interruption;
  }

  /**
   * Fails the try of a function that ignores its timeout. Only the end of its process can stop it, so the attempt fails
   * even after the last try, whose error then reaches the task in a replay. A late value is still recorded (Q24).
   */
  async #giveUp(call: Call, ending: Promise<FunctionEnd>): Promise<boolean> {
    const { host, status } = this.#o;
    const error = texts.overdue(call.name);
    host.warn(error.message);
    this.#o.backoffs.areWaits(call);
    status.fail(error, call);
    const failing = this.#threw(call, error);
    const recordLate = async () => {
      await failing;
      const end = await ending;
      if (!("value" in end) || this.#isClosed) return;
      const abort = this.#interruptionOf(call);
      if (abort === undefined) await this.#recorder.recordValue(call, end.value);
      else await this.#recorder.recordInterrupted(call, end.value, abort, true);
    };
    // The attempt has failed already, and a step whose record is lost runs again.
    const late: Promise<unknown> = recordLate()
      .catch(() => ending)
      .finally(() => this.#overdue.delete(late));
    this.#overdue.add(late);
    // If the try cannot be recorded, this throws, and the task's own attempts limit the retries.
    const hasOutcome = await failing;
    if (hasOutcome || !this.#o.backoffs.retry) this.#o.backoffs.noteUndelivered(call);
    return hasOutcome;
  }

  async #submit(call: Call, invocation: Invocation): Promise<boolean> {
    const factsOf = this.#o.inputs.describe(invocation);
    let child: string;
    try {
      child = await this.#o.host.port.submit(invocation);
    } catch (error) {
      // Without the history of the child, the task would repeat what that has done (Q7).
      if (isInstance(error, SkeinError) && error.code === "archive_gone") throw error;
      return this.#threw(call, finalIfLasting(error));
    }
    const ask = { type: "child", name: call.name, value: child } as const;
    const { holdsUp } = await this.#recorder.record(call, ask, factsOf(child));
    call.child = holdsUp ? "heldUp" : "quick";
    return true;
  }

  // ── failing ────────────────────────────────────────────────────────────────────────────

  async #threw(call: Call, thrown: unknown): Promise<boolean> {
    const { host, errors, status } = this.#o;
    const { policy } = call;
    const outer = timedOutAround(call);
    if (outer) return cutShort(call, outer);
    // A process may be told to stop before its attempt is aborted (K14).
    const isStopped = status.isAborted || host.interruption?.() !== undefined;
    const signal = NoEffect.unwrap(thrown, call.try);
    this.#o.limits.pauseFor(call, signal.error);
    // An abort may itself have caused the error, in the middle of the effect.
    if (signal.isOwn && policy?.once && !isStopped && !call.try?.timeout) call.isWithdrawn = true;
    const error = errorOfTry(call, signal.error);
    if (call.try?.timeout) this.#recorder.noteTimeout(call);
    const { failure } = status;
    const isCutOff = this.#cutOff !== undefined && error === this.#cutOff;
    // A nested step that is retried fails the step around it, which has not used a try of its own.
    const isEcho =
      failure && !call.try?.timeout && (error === failure.error || call.hasNested === true);
    const isOwn = !isCutOff && !isEcho && !isStopped && !call.hasInvalidCall;
    const isFinalForStep = isFinalError(error, policy?.retry?.finalErrors ?? []);
    const isFinal = () =>
      isFinalForStep || errors.isOutcome(error) || isFinalError(error, host.finalErrors);
    const isLast =
      isOwn && !isRetryAfter(error) && (this.#isLastTry(call, ownAttemptsOf(call)) || isFinal());
    if (isLast) {
      await this.#recordLast(call, error, ownAttemptsOf(call), {
        isFinal: isFinalForStep && policy !== undefined,
        transientAt: this.#o.outages.stampOf(call, error),
      });
      return true;
    }
    if (isOwn) return this.#recordRetry(call, error);
    if (!isCutOff) status.fail(error);
    if (call.isWithdrawn) await this.#recorder.recordWithdrawal(call);
    call.reject(error);
    return false;
  }

  #recordLast(
    call: Call,
    error: unknown,
    attempts: number | undefined,
    more?: Pick<LastTry, "isFinal" | "transientAt">,
  ): Promise<void> {
    const isAttemptFailing = this.#o.status.failure !== undefined;
    return this.#recorder.recordLast(call, error, { attempts, isAttemptFailing, ...more });
  }

  /** Whether no step may run, even if its start is already recorded. */
  get #isStopped(): boolean {
    return this.#o.status.isStopped || this.#o.status.isHalted;
  }

  /** Records a try that another will follow. Returns true if the call stays pending, so that the function's other branches continue. */
  async #recordRetry(call: Call, error: unknown): Promise<boolean> {
    const { host, log, status, backoffs } = this.#o;
    const { name } = call;
    const isWait = backoffs.areWaits(call);
    const isDeferral = isRetryAfter(error);
    const pausing = isDeferral ? this.#recorder.pauseKey(call, error) : undefined;
    // The step around a nested one must end, and the leader must learn of a deferral, which may pause a key.
    if (isWait && !call.parent && !isDeferral && !status.failure) call.failure = { error };
    else status.fail(error, call);
    const attempts = ownAttemptsOf(call);
    const facts = { tries: log.triesOf(name) + 1, ...(attempts && { attempts }) };
    const outermost = stepsAround(call).at(-1) ?? call;
    // These share a request, so all are recorded or none.
    await Promise.all([
      pausing,
      isDeferral
        ? undefined
        : this.#recorder.record(call, { type: "failed", name, value: retriedLine(error) }, facts),
      this.#recorder.recordWithdrawal(call),
      isWait
        ? this.#recorder.record(outermost, backoffs.askFor(call, error, facts.tries))
        : undefined,
    ]);
    if (isDeferral) backoffs.noteDeferral(call);
    else {
      host.onRetry?.(failuresAfter(facts));
      backoffs.noteFailure(call, facts.tries);
    }
    if (!call.failure) call.reject(error);
    return call.failure !== undefined;
  }

  #isLastTry(call: Call, ownAttempts: number | undefined): boolean {
    const { host, log } = this.#o;
    if (this.#o.calls.stopped.has(call.name)) return true;
    const attempts = ownAttempts ?? host.attemptsMax;
    return attempts === undefined ? host.isLast() : log.triesOf(call.name) + 1 >= attempts;
  }
}

/** The try of the outermost step around this one that has timed out. */
function timedOutAround({ parent }: Call): StepTry | undefined {
  return parent && (timedOutAround(parent) ?? (parent.try?.timeout && parent.try));
}

/** As after an abort of the attempt, the nested step gets no outcome and uses no try. */
function cutShort(call: Call, outer: StepTry): false {
  outer.markSeen();
  call.reject(outer.timeout);
  return false;
}

/** No replay enters a step with `once`, so the steps inside it get no second try either. */
function ownAttemptsOf(call: Call): number | undefined {
  return isWithinOnce(call) ? 1 : call.policy?.retry?.attempts;
}

/** A timeout overrides whatever the function then throws. */
function errorOfTry(call: Call, thrown: unknown): unknown {
  const timeout = call.try?.timeout;
  if (timeout) return call.policy?.once ? texts.outcomeUnknown(call.name, timeout) : timeout;
  return isRetryAfter(thrown) && isWithinOnce(call) ? texts.cannotDefer(call.name, thrown) : thrown;
}
