// The `ctx` argument of a task's `run` and `setup`. Every attempt gets one, so costly members such as the
// AbortController are created lazily.

import type { PutSource, SourceOptions } from "../../../files/source.ts";
import type { StoredFile } from "../../../files/stored-file.ts";
import type { LogFields, LogLevel } from "../../../lib/log.ts";
import { orElse } from "../../../lib/untrusted.ts";
import { withoutResumeLabels } from "../../../protocol/compute/resume.ts";
import { checked, checkMethods } from "../../../options/checker/check-call.ts";
import { removedMembers } from "../../../options/checker/removed-names.ts";
import {
  attemptSignatures,
  contextSignatures,
  logSignatures,
} from "../../../options/context-signatures.ts";
import { capture } from "../../../values/capture.ts";
import {
  RetryAfter,
  type RetryAfterOptions,
  type RetryTime,
} from "../../../options/retry-after.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Labels } from "../../../protocol/model.ts";
import { makeAssignable } from "../common/assignable.ts";
import { SlotGang } from "../gang/gang.ts";
import {
  abortError,
  type AttemptHost,
  boundTo,
  type ContextHandle,
  effectsOf,
  isLastAttempt,
  isLeftBehind,
  type RunnerAttempt,
  skeinOf,
  trackRequest,
  warn,
} from "./slot-attempt.ts";
import { isOld, judgeOldCall } from "./old-bundles.ts";
import { createEmit } from "./slot-emit.ts";
import { sendProgress } from "./slot-progress.ts";
import type { AttemptFiles } from "./slot-files.ts";
import { stepKeyOf } from "./slot-keys.ts";
import type { SlotJob } from "../common/wire.ts";
import type { SlotScope, SlotTaskLog, TaskDefinition } from "./slot-scope.ts";
import { encodeSave } from "./slot-result.ts";
import { handledIfOver } from "../calls/attempt-over.ts";
import { producerOf } from "./slot-producers.ts";
import type { SlotSkein } from "./slot-skein.ts";
import { Bursts } from "../../steps/bursts.ts";
import { stepCall, stepCallsOf, type SlotStepCalls } from "../../steps/step-calls.ts";
import { never } from "../../steps/step-port.ts";
import { beginSteps } from "./slot-steps.ts";
import type { StepRun } from "../../steps/step-run.ts";
import { failuresIn } from "../../steps/step-work.ts";
import { attemptsAsNumber } from "../../../protocol/model/unlimited-attempts.ts";

/** A task definition, and what its `setup` has returned. */
export interface Prepared {
  readonly task: TaskDefinition;
  readonly setup: unknown;
}

export class SlotTaskContext {
  /** The job's id. */
  readonly job: string;
  /** The task's number within its job, from 0. */
  readonly task: number;
  readonly attempt: number;
  /** An integer that increases with every attempt. */
  readonly fence: number;
  /** What `setup(ctx)` returned. */
  readonly setup: unknown;
  readonly labels: Labels;
  /** The worker's id. */
  readonly worker: string;
  /** The attempt's W3C trace context, or undefined if the submit had none. */
  readonly traceparent: string | undefined;
  readonly #attempt: RunnerAttempt;
  readonly #runner: AttemptHost;
  readonly #definition: TaskDefinition;
  readonly #bursts = new Bursts();
  #controller: AbortController | undefined;
  #alone: SlotGang | undefined;
  #witness: object | undefined;
  #stepCalls: SlotStepCalls | undefined;
  #emit: ((value: unknown) => void) | undefined;

  constructor(
    job: SlotJob,
    attempt: RunnerAttempt,
    runner: AttemptHost,
    { setup, task }: Prepared,
  ) {
    this.job = job.job;
    this.task = attempt.task;
    this.attempt = attempt.attempt;
    this.fence = attempt.fence;
    this.setup = setup;
    this.labels = withoutResumeLabels(job).labels;
    this.worker = job.worker;
    this.traceparent = attempt.trace?.traceparent;
    this.#attempt = attempt;
    this.#runner = runner;
    this.#definition = task;
    attempt.bursts = this.#bursts;
    if (isOld(task)) attempt.hasOldCode = true;
    if (job.isCached) for (const name of ["task", "labels"] as const) this.#noticeRead(name);
  }

  /** The cache's key does not cover this member, so a result that may depend on it must not be reused. */
  #noticeRead(name: "task" | "labels"): void {
    const value = this[name];
    const set = (own: unknown) => Object.defineProperty(this, name, { value: own, writable: true });
    const get = () => {
      this.#runner.outbox.uncacheable(this.#attempt.seq, name);
      set(value);
      return value;
    };
    Object.defineProperty(this, name, { get, set });
  }

  get name(): string {
    return this.#definition.name;
  }

  get id(): string {
    return known(this.#attempt.job.callerId) || this.job;
  }

  get queue(): string {
    return known(this.#attempt.job.queue);
  }

  get tenant(): string | undefined {
    const { tenant, isCached } = this.#attempt.job;
    // Code that scopes its queries by the tenant must not conclude that there is none.
    if (tenant === undefined) {
      const message = "ctx.tenant is unknown, because the leader or the worker runs Skein 0.11.0.";
      throw new SkeinError("protocol_version", message, {
        hint: "Upgrade the masters and the workers.",
      });
    }
    if (isCached) this.#runner.outbox.uncacheable(this.#attempt.seq, "tenant");
    return tenant || undefined;
  }

  get enqueuedAt(): Date {
    return new Date(known(this.#attempt.job.createdWall));
  }

  get failures(): number {
    return failuresIn(this.#attempt.steps?.currentStep, this.#attempt.failures);
  }

  get maxAttempts(): number {
    const own = this.#attempt.steps?.currentStep?.ownAttempts;
    return own ?? attemptsAsNumber(known(this.#attempt.job.attemptsMax));
  }

  /** Aborted when the attempt is cancelled or times out. A grace period follows. */
  get signal(): AbortSignal {
    this.#attempt.canSeeAbort = true;
    if (this.#controller) return this.#controller.signal;
    const controller = (this.#controller = new AbortController());
    if (this.#attempt.abort) controller.abort(abortError(this.#attempt.abort));
    else this.#attempt.onAbort = (abort) => controller.abort(abortError(abort));
    return controller.signal;
  }

  get log(): SlotTaskLog {
    const at = (level: LogLevel) =>
      checked(`ctx.log.${level}`, logSignatures[level], (message: string, fields?: LogFields) =>
        this.#runner.within(this.#attempt, () => this.#runner.scope.log[level](message, fields)),
      );
    return { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
  }

  /** Outside a gang, this is a gang of one. */
  get gang(): SlotGang {
    if (this.#attempt.member) this.#attempt.canSeeAbort = true;
    const gang = this.#attempt.member?.gang ?? (this.#alone ??= new SlotGang());
    return SlotGang.tracked(gang, effectsOf(this.#attempt).track);
  }

  get skein(): SlotSkein["skein"] {
    return skeinOf(this.#runner, this.#attempt).skein;
  }

  get isLastAttempt(): boolean {
    return this.#attempt.steps?.currentStep?.isLastTry ?? isLastAttempt(this.#attempt);
  }

  retryAfter(when: RetryTime, options?: RetryAfterOptions): Error {
    return new RetryAfter(when, options, Date.now());
  }

  /** Reports progress from 0 to 100 and resets the idle timeout. */
  progress(percent: number, message?: string): void {
    // An untyped program may pass any value, and the message may be sent later.
    const text = message === undefined ? message : orElse(() => String(message), "[unreadable]");
    this.#runner.watcher?.progress(this.#attempt, percent, message);
    sendProgress(this.#runner, this.#attempt, percent, text);
  }

  // These are getters, so that a task can take them out of its context: `run: (input, { put }) => …`.
  get put(): (source: PutSource, options?: SourceOptions) => Promise<StoredFile> {
    return (source, options) =>
      this.#withFiles("put", (files) => files.put(capture(source), capture(options)));
  }

  get emit(): (value: unknown) => void {
    return (this.#emit ??= checked(
      "ctx.emit",
      contextSignatures.emit,
      createEmit(this.#runner, this.#attempt),
    ));
  }

  get step(): SlotStepCalls["step"] {
    return this.#stepCall("step", (name, act, options) => {
      // The steps reject any other value. The cast adds only that the function can be called.
      const bound =
        typeof act === "function" && boundTo(this.#runner, this.#attempt, act as () => unknown);
      return this.#steps().step(name, bound || act, options);
    });
  }

  get setCost(): (limit: unknown, cost: unknown) => void {
    return checked("ctx.setCost", contextSignatures.setCost, (limit: unknown, cost: unknown) =>
      SlotTaskContext.stepsOf(this).setCost(limit, cost),
    );
  }

  get stepKey(): (name: string) => string {
    return (name) => {
      const attempt = this.#attempt;
      const key = stepKeyOf(attempt, attempt.steps?.recordedName(name) ?? name);
      if (attempt.job.isCached) this.#runner.outbox.uncacheable(attempt.seq, "stepKey");
      return key;
    };
  }

  get sleep(): SlotStepCalls["sleep"] {
    return this.#stepCall("sleep", (name, time) => this.#steps().sleep(name, time));
  }

  get waitFor(): SlotStepCalls["waitFor"] {
    return this.#stepCall("waitFor", (name, options) => this.#steps().waitFor(name, options));
  }

  get stopWaiting(): SlotStepCalls["stopWaiting"] {
    return this.#stepCall("stopWaiting", (name) => this.#steps().stopWaiting(name));
  }

  get unrecorded(): SlotStepCalls["unrecorded"] {
    return this.#stepCall("unrecorded", (act) => this.#steps().unrecorded(act));
  }

  get invoke(): SlotStepCalls["invoke"] {
    return this.#stepCall("invoke", (...call) => this.#steps().invoke(...call));
  }

  get invokeAll(): SlotStepCalls["invokeAll"] {
    return this.#stepCall("invokeAll", (...call) => this.#steps().invokeAll(...call));
  }

  get invokeAllSettled(): SlotStepCalls["invokeAllSettled"] {
    return this.#stepCall("invokeAllSettled", (...call) => this.#steps().invokeAllSettled(...call));
  }

  #stepCall<Given extends unknown[], Result>(
    name: keyof SlotStepCalls,
    call: (...given: Given) => Result,
  ) {
    return stepCall(name, call, (invalid) =>
      this.#attempt.hasOldCode
        ? judgeOldCall(invalid, (text) => warn(this.#runner, this.#attempt, text))
        : SlotTaskContext.stepsOf(this).refuseCall(invalid.error, { isStepCall: true }),
    );
  }

  #steps(): SlotStepCalls {
    return (this.#stepCalls ??= stepCallsOf(SlotTaskContext.stepsOf(this)));
  }

  /** This is static, so that it is no member of `ctx`. */
  static stepsOf(context: SlotTaskContext): StepRun {
    const attempt = context.#attempt;
    if (attempt.steps) return attempt.steps;
    const handle: ContextHandle = {
      witness: (context.#witness ??= {}),
      abortSignal: (reason) => (context.#controller ??= new AbortController()).abort(reason),
    };
    return beginSteps(context.#runner, attempt, context.#definition, handle, context.#bursts);
  }

  /** Code that a suspended attempt left running must not act on behalf of the next attempt. */
  #withFiles<T>(name: string, act: (files: AttemptFiles) => Promise<T>): Promise<T> {
    const attempt = this.#attempt;
    if (!isLeftBehind(this.#runner, attempt))
      return handledIfOver(trackRequest(attempt, () => act(this.#runner.filesOf(attempt)), name));
    attempt.abandoned?.acted();
    return never();
  }

  get checkpoint(): (step: number, value: unknown) => Promise<void> {
    const save = async (step: number, value: unknown) => {
      const json = encodeSave(this.#definition, step, value, this.#runner.scope);
      producerOf(this.#runner, this.#attempt).atCheckpoint(step);
      SlotTaskContext.stepsOf(this).noteCheckpoint(step);
      await skeinOf(this.#runner, this.#attempt).save(step, json);
    };
    return (step, value) =>
      handledIfOver(trackRequest(this.#attempt, () => save(step, value), "checkpoint"));
  }

  get lastCheckpoint(): SlotSkein["saved"] {
    const read = async () => {
      const maySkipCalls = this.#attempt.hasHistory && !this.#bursts.isInsideStep;
      const saved = await skeinOf(this.#runner, this.#attempt).saved();
      if (saved && maySkipCalls) SlotTaskContext.stepsOf(this).resumeFrom(saved.step);
      return saved;
    };
    const resume = () => producerOf(this.#runner, this.#attempt).resuming(read());
    return () => handledIfOver(trackRequest(this.#attempt, resume, "lastCheckpoint"));
  }

  get kept(): (name: string) => Promise<unknown> {
    return (name) => this.#withFiles("kept", (files) => files.kept(name));
  }
}

makeAssignable(SlotTaskContext.prototype);
checkMethods(SlotTaskContext.prototype, attemptSignatures, "ctx.");
Object.defineProperties(SlotTaskContext.prototype, removedMembers("ctx"));

/** Asserts a field of a `SlotJob` that is absent only for commands. */
function known<T>(value: T | undefined): T {
  if (value === undefined)
    throw new Error("The worker has sent a function's job without its details.");
  return value;
}

/** The context of `setup`. Its result outlives the first attempt, so the signal is the slot's. */
export class SlotSetupContext {
  readonly worker: string;
  readonly kept: (name: string) => Promise<unknown>;
  readonly #scope: SlotScope;

  constructor(job: SlotJob, { files, scope }: AttemptHost) {
    this.#scope = scope;
    this.kept = checked("ctx.kept", contextSignatures.kept, (name: string) =>
      handledIfOver(files.kept(name)),
    );
    this.worker = job.worker;
  }

  get signal(): AbortSignal {
    this.#scope.end.isWatched = true;
    return this.#scope.end.signal;
  }

  get log(): SlotTaskLog {
    return checkMethods({ ...this.#scope.log }, logSignatures, "ctx.log.");
  }
}
