// Runs the calls of one attempt: `ctx.step`, `ctx.sleep`, `ctx.waitFor`, `ctx.stopWaiting` and `ctx.invoke`. This file
// accepts them and ends the attempt. call-loop.ts begins and settles them, and docs/internals/step-engine.md explains the engine.

import { checkStepName, isStepName } from "../../protocol/apps/step-name.ts";
import type { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { StepRetry } from "../../protocol/model.ts";
import { inputRecordIn, outsideSteps } from "../../protocol/model/steps.ts";
import { CallLoop } from "./call-loop.ts";
import { CallPromise } from "./call-promise.ts";
import { Renames } from "./changes.ts";
import * as refusals from "./refusals.ts";
import type { RunDeadline } from "./run-deadline.ts";
import {
  keyOf,
  stepsAround,
  type Call,
  type CallRequest,
  type EffectVerdict,
} from "./step-call.ts";
import { never, suspensionBehind } from "./step-port.ts";
import type { Failure, FunctionEnd, Invocation, StepHost, StepVerdict } from "./step-port.ts";
import * as texts from "./step-texts.ts";
import type { CurrentStep } from "./step-work.ts";
import { correctionOf } from "../../options/limit-uses.ts";

type Ends = Pick<Call, "resolve" | "reject">;

const reportedRejectionsMax = 10;

export class StepRun {
  readonly #host: StepHost;
  readonly #loop: CallLoop;
  /** Callbacks that reject the calls made by the app's `wrap`. */
  readonly #rejectionsOfWrap: (() => void)[] = [];
  /** The number of calls, and of those that came too late to be accepted. */
  #accepted = 0;
  #rejected = 0;
  /** A step that the function has awaited after a foreign await. That matters only if another call follows. */
  #awaitedLate: string | undefined;
  /** The error of an invalid call before the first step. It parks the job if a step follows. */
  #invalidCall: SkeinError | undefined;
  /** The declared effects, until they fail. */
  readonly #effects = new Set<string>();
  #beforeSubmit: Promise<boolean> | undefined;
  /** The `endedBy` of the error that the function has thrown. */
  endedBy: string | undefined;

  constructor(host: StepHost) {
    this.#host = host;
    this.#loop = new CallLoop(host);
  }

  // ── what the function calls ────────────────────────────────────────────────────────────

  step(name: string, act: unknown, options?: unknown): Promise<unknown> {
    return this.#call({ type: "step", name: this.#loop.replay.intern(name), act, options });
  }

  /** `type` is "wait" for an event. */
  wait(type: "sleep" | "wait", name: string, when: unknown): Promise<unknown> {
    return this.#call({ type, name: this.#loop.replay.intern(name), when });
  }

  stopWaiting(name: string): Promise<unknown> {
    return this.#call({ type: "stop", name });
  }

  invoke(invocation: Invocation): Promise<unknown> {
    return this.#call({ type: "child", name: invocation.name, invocation });
  }

  /** @throws SkeinError `invalid` */
  setCost(given: unknown, actual: unknown): void {
    const { limits: own, calls, log, turns, status } = this.#loop;
    const { limit, cost } = correctionOf(given, actual);
    if (status.isOver) return;
    const ask = own.correction(calls.currentStep, limit, cost);
    if (ask.name !== "") return log.addSoon(ask);
    // The task's own cost must arrive before its attempt ends.
    void turns.during(() => log.add(ask).catch(() => {}));
  }

  /** Call this when a task with `uses` has been running for `sendingMs`. */
  noteSent(): void {
    if (!this.#loop.status.isOver) this.#loop.limits.noteSent("");
  }

  unrecorded(act: unknown): Promise<unknown> {
    if (typeof act !== "function") return Promise.reject(texts.unrecordedWithoutFunction());
    const run = (): unknown => act();
    if (this.#isExempt) return (async () => run())();
    return this.#loop.status.isHalted ? this.#late("") : this.#loop.addUnrecorded(run);
  }

  /**
   * Puts a submit or an enqueue outside steps into the history, under a name that is derived from its content. It may
   * be sent once the returned promise resolves. Its request must be tracked by the attempt's bursts.
   */
  declare(name: string, isIdempotent: boolean): Promise<EffectVerdict> | undefined {
    const { status, replay, recorder } = this.#loop;
    const { bursts, allowsForeignAwaits, hasHistory } = this.#host;
    if (this.#isExempt || status.isOver || !(bursts.current ?? allowsForeignAwaits))
      return undefined;
    if (status.refusal) return Promise.reject(status.refusal);
    this.#effects.add(name);
    if (this.#accepted === 0 && !hasHistory) return void recorder.noteEffect(name, bursts.current);
    if (status.end && !replay.isPending) return undefined;
    // The loop resolves an effect with its verdict.
    return this.#call({ type: "effect", name, isIdempotent }) as Promise<EffectVerdict>;
  }

  /**
   * Call this for a request that was made in a burst, with its name from `RequestNames`. Resolves when the function may get
   * the request's result, which is at the same position in every replay. Returns undefined if any position will do.
   */
  inOrder(request: Promise<unknown>, name: string | undefined, effect?: string) {
    const { status, requests } = this.#loop;
    if (this.#host.allowsForeignAwaits || this.#isExempt || status.isOver) return undefined;
    return requests.add(request, name, effect);
  }

  /**
   * Call this when a call has invalid arguments, and throw the result. A workflow is parked, because a `catch` would take
   * a path that the corrected code does not, and a failure would undo the job for a typo (Y8).
   */
  refuseCall(error: SkeinError, { isStepCall = false } = {}): SkeinError {
    const { status, calls } = this.#loop;
    if (!isStepCall && this.#accepted === 0) {
      this.#invalidCall ??= error;
      return error;
    }
    const step = calls.currentStep;
    for (const one of step ? [step, ...stepsAround(step)] : []) one.hasInvalidCall = true;
    const refusal = refusals.invalidCall(error);
    status.refuse(refusal);
    status.excuseRejections(refusal);
    return refusal;
  }

  /** Parks the job. Throw the result. */
  refuse(refusal: SkeinError): SkeinError {
    this.#loop.status.refuse(refusal);
    this.#loop.status.excuseRejections(refusal);
    return refusal;
  }

  /** Call this when an undo first asks whether a step may have run. */
  noteQuestion(name: string): void {
    this.#loop.recorder.noteQuestion(name);
  }

  /** Call this when a declared effect throws. If a call follows, every replay gets that error instead of sending the effect. */
  noteEffectError(name: string, error: unknown): void {
    const { errors, log } = this.#loop;
    if (this.#effects.delete(name) && !log.find("error", name))
      errors.deliver(name, errors.thrown(name, error), { isMarked: false });
  }

  /** Call this before a checkpoint is saved. */
  noteCheckpoint(step: number): void {
    const { recorder, calls } = this.#loop;
    recorder.noteCheckpoint(step, calls.currentStep);
    if (!calls.currentStep) this.#host.bursts.requestNames.atCheckpoint(step);
  }

  /** Call this when the function reads a checkpoint outside its steps. */
  resumeFrom(checkpoint: number): void {
    this.#loop.replay.resumeFrom(checkpoint);
    this.#host.bursts.requestNames.atCheckpoint(checkpoint);
  }

  // ── what its context reads ─────────────────────────────────────────────────────────────

  /** The name under which this job records a step, which a rename does not change. */
  recordedName(step: string): string {
    return this.#loop.replay.renames.recordedName(step);
  }

  hasFinished(step: string): boolean {
    return this.#loop.log.finished(step) !== undefined;
  }

  /** The step whose code is being executed. */
  get currentStep(): CurrentStep | undefined {
    return this.#loop.work.currentStep;
  }

  get isStepRunning(): boolean {
    return this.#loop.calls.running.size > 0;
  }

  get isEnding(): boolean {
    return (this.#loop.status.failure ?? this.#loop.status.end) !== undefined;
  }

  get isHalted(): boolean {
    return this.#loop.status.isHalted;
  }

  /**
   * Reads the records before the function starts, which a task with a schema or with renamed calls needs unless this is
   * its first attempt. `input` is the record of the parsed input. Never rejects.
   */
  async readRecords(): Promise<{ input: string | undefined; failure: Failure | undefined }> {
    const { log, turns, status, replay } = this.#loop;
    await turns.during(() => log.open());
    replay.renames = new Renames(this.#host.changes, log.records);
    return { input: inputRecordIn(log.records), failure: status.failure };
  }

  /**
   * A child is found by its input, which may contain a value that the schema has drawn. So a submit must wait for the
   * input's record, as a step does. Resolves to false if the attempt restarts instead.
   */
  beforeSubmit(): Promise<boolean> {
    return (this.#beforeSubmit ??= this.#loop.recordInput());
  }

  /** A submitted child may be a compensation, so it must wait until the function's errors are marked. */
  passErrors(): Promise<void> | undefined {
    return this.#loop.markErrors();
  }

  // ── what its worker does ───────────────────────────────────────────────────────────────

  get deadline(): RunDeadline | undefined {
    return this.#loop.deadline;
  }

  /** Call this before the attempt's signal aborts, so that no `catch` can begin a step. */
  abort(error: unknown): void {
    this.#loop.abort(error);
  }

  /** Call this when the attempt's signal aborts. */
  abortSignals(reason: unknown): void {
    this.#loop.work.abortSignals(reason);
  }

  /** While the worker drains, no new call begins. The attempt is handed over as soon as it needs one. */
  setDraining(isDraining: boolean): void {
    this.#loop.setDraining(isDraining);
  }

  /** Call this when a `wrap` calls `next`. Inside a step it would deadlock, as the function's end awaits all steps. */
  checkNext(): void {
    const step = this.#loop.calls.currentStep;
    if (step) throw texts.nextInsideStep(step.name);
  }

  /** Call this when a `wrap` continues after the function. Its open calls would never settle. */
  releaseWrap(): void {
    for (const reject of this.#rejectionsOfWrap.splice(0)) reject();
  }

  /** Call this when the function has ended. Settles with the attempt's outcome, or never if the attempt has halted. */
  async finish(end: FunctionEnd): Promise<unknown> {
    const { status, errors, recorder, outages } = this.#loop;
    if (status.isHalted) {
      if ("error" in end && !suspensionBehind(end.error))
        this.#host.warn(texts.lateError(end.error));
      return this.#late("");
    }
    const interruption = "value" in end && this.#host.interruption?.();
    if (interruption) status.fail(interruption);
    if (interruption && this.#accepted === 0)
      this.#host.warn(texts.interruptedResult(interruption));
    const afterRead = this.#host.bursts.current ? undefined : outsideSteps;
    await this.#loop.end(end);
    // An abort that the function could not see has interrupted nothing (K14).
    const isSpared = !interruption && this.#rejected === 0 && this.#loop.hasMissedAbort;
    if (status.refusal && "error" in end)
      await recorder.renewInserted(errors.callBehind(end.error));
    if (status.failure && !isSpared) throw status.failure.error;
    if ("value" in end) return end.value;
    if (await outages.resume(end.error)) throw errors.failureOf(end.error, true);
    const call = errors.callBehind(end.error);
    this.endedBy = call ?? afterRead;
    await recorder.markSiblingsOf(call);
    throw errors.failureOf(end.error);
  }

  /** Overrides the task's policy for the error that the attempt fails with (Q23, Q31). */
  verdictOn(error: unknown): StepVerdict | undefined {
    const { status, errors } = this.#loop;
    const { refusal } = status;
    if (refusal) return this.#host.hasStoredCode ? refusals.forStoredCode(refusal) : refusal;
    return this.#retry ?? (errors.endsTask(error) ? "final" : undefined);
  }

  /** Whether another attempt follows, even if the task has none left. */
  get needsRetry(): boolean {
    const retry = this.#retry;
    return this.#loop.status.refusal !== undefined || (retry !== undefined && !retry.isDeferral);
  }

  get #retry(): StepRetry | undefined {
    const { status, backoffs, outages } = this.#loop;
    return outages.retry ?? (status.failure && backoffs.retry);
  }

  // ── accepting a call ───────────────────────────────────────────────────────────────────

  /** Whether the code that is being executed may await anything, because a replay does not depend on it. */
  get #isExempt(): boolean {
    return this.#host.bursts.isInsideCall || this.#host.isWrap?.() === true;
  }

  get #isAfterForeignAwait(): boolean {
    const { bursts, allowsForeignAwaits } = this.#host;
    return !allowsForeignAwaits && !bursts.current && !this.#isExempt;
  }

  #call(given: CallRequest): Promise<unknown> {
    const { status, calls, replay } = this.#loop;
    const request = replay.renames.apply(given);
    const { type, name } = request;
    const isOfWrap = this.#host.isWrap?.() === true;
    if (status.isHalted && !isOfWrap) return this.#late(type === "stop" ? "" : name);
    if (!isOfWrap && this.isEnding && ++this.#rejected > limits.stepsMax) return this.#endLoop();
    const parent = calls.currentStep;
    const promise = CallPromise.of((resolve, reject) => {
      if (status.failure) return this.#reject(request, parent, reject);
      if (isOfWrap) {
        const rejectLate = () => reject(texts.tooLateForWrap(name));
        if (status.isOver) return rejectLate();
        this.#rejectionsOfWrap.push(rejectLate);
      }
      // A branch that has lost a race may still have to account for its part of the history.
      if (status.end && !parent && !(replay.isPending && replay.history?.find(keyOf(type, name))))
        return reject(texts.tooLate(name));
      this.#accept(given.name, request, parent, { resolve, reject });
    });
    if (!parent && type !== "effect") promise.onAwait = () => this.#checkAwait(given);
    return promise;
  }

  #accept(givenName: string, request: CallRequest, parent: Call | undefined, ends: Ends): void {
    const { status, replay } = this.#loop;
    const { type, name } = request;
    try {
      checkStepName(name);
      const refusal = this.#refusalOf(givenName, request, parent);
      if (refusal) status.refuse(refusal);
      else if (replay.hasReached(keyOf(type, name)))
        throw (type === "wait" ? texts.awaitedTwice : texts.usedTwice)(givenName);
      if (type !== "effect") this.#accepted++;
      if (parent && type !== "step") throw texts.waitInsideStep(givenName, parent.name);
    } catch (error) {
      this.#loop.onError(error);
    }
    if (status.failure) this.#loop.rejectLate({ parent, reject: ends.reject });
    else this.#loop.add(request, parent, ends);
  }

  #refusalOf(
    name: string,
    { type }: CallRequest,
    parent: Call | undefined,
  ): SkeinError | undefined {
    if (type === "effect") return undefined;
    if (this.#invalidCall) return refusals.invalidCall(this.#invalidCall);
    if (this.#loop.replay.renames.isFormerName(name)) return refusals.formerName(name);
    if (parent) return undefined;
    if (this.#host.bursts.isInsideUnrecorded) return refusals.insideUnrecorded(name);
    const late = this.#awaitedLate ?? (this.#isAfterForeignAwait ? name : undefined);
    return late === undefined ? undefined : this.#foreignAwait(late);
  }

  #checkAwait({ type, name }: CallRequest): void {
    const { status } = this.#loop;
    if (this.isEnding) return;
    if (this.#host.bursts.isInsideUnrecorded) return status.refuse(refusals.insideUnrecorded(name));
    if (!this.#isAfterForeignAwait) return;
    // The next attempt delays its suspension until it has seen this await, and then refuses it.
    if (status.isHalted) this.#host.onLate("");
    else if (type === "sleep" || type === "wait") status.refuse(this.#foreignAwait(name));
    else this.#awaitedLate ??= name;
  }

  #foreignAwait(call: string): SkeinError {
    const { log, replay, lastDelivered } = this.#loop;
    const after = lastDelivered && replay.renames.currentName(lastDelivered);
    const hasHistory = this.#host.hasHistory === true || log.count > 0;
    return refusals.foreignAwait({ call, after, hasHistory });
  }

  #reject({ type, name }: CallRequest, parent: Call | undefined, reject: Call["reject"]): void {
    const isReported = this.#loop.status.isStopped && this.#rejected <= reportedRejectionsMax;
    if (isReported && isStepName(name) && (type === "step" || type === "child"))
      this.#host.onSkipped?.(name);
    this.#loop.rejectLate({ parent, reject });
  }

  #late(name: string): Promise<never> {
    const isAwaitable = isStepName(name) && !this.#loop.replay.hasReached(name);
    this.#host.onLate(isAwaitable ? name : "");
    return never();
  }

  /** Ends the attempt if a loop keeps catching rejected calls. It would otherwise spin forever and block the process. */
  #endLoop(): Promise<never> {
    const { end, failure } = this.#loop.status;
    if (!end) this.finish({ error: failure?.error }).catch(this.#host.onFail);
    return never();
  }
}
