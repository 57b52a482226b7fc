// Does what a call stands for: it runs a step's function, begins a wait or submits a child, and records that. It also
// turns a call's last record into its outcome. step-run.ts decides when.

import { AsyncLocalStorage } from "node:async_hooks";
import { isInstance } from "../../../lib/untrusted.ts";
import { deliveredOutcomes } from "../../../protocol/data/recorded-outcomes.ts";
import { isRetryAfter } from "../../../protocol/data/retry-after.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import {
  type CallFacts,
  inputRecordIn,
  type StepAsk,
  type StepTiming,
  unrecordedValue,
} from "../../../protocol/model/steps.ts";
import { awaitable } from "../common/returned-value.ts";
import { isFinalError, toTaskError } from "../common/task-errors.ts";
import type { Burst, CallOrder } from "./call-order.ts";
import { retriedLine, type StepErrors } from "./step-errors.ts";
import type { StepLog } from "./step-log.ts";
import type { Invocation, StepAnswer, StepHost } from "./step-port.ts";
import * as texts from "./step-texts.ts";
import { deadlineOf, finalIfLasting, jsonOf, lineOf, unusableValue } from "./step-values.ts";

export type CallRequest = { readonly name: string } & (
  | { readonly type: "step"; readonly act: unknown }
  | { readonly type: "sleep" | "wait"; readonly when: unknown }
  | { readonly type: "stop" }
  | { readonly type: "child"; readonly invocation: Invocation }
);

export interface Call {
  readonly name: string;
  readonly key: string;
  readonly request: CallRequest;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** The step in whose function it was made. Only a call without one has a burst. */
  readonly parent: Call | undefined;
  readonly burst: Burst | undefined;
  /** How many calls had been settled before it. If more are now, the function may have continued without it. */
  readonly settledBefore: number;
  /** A held call may not begin yet. An open one only waits for its record, or for its turn. */
  state: "new" | "held" | "open";
  /** The number of the record that settles it, once that is known. */
  position?: number | undefined;
  hasNested?: boolean;
  /** A step inside this one was rejected by an abort, which this one may have caught. */
  hasSeenAbort?: boolean;
  hasRecord?: boolean;
  isConcurrent?: true;
  /** Set once a step's function has ended. */
  timing?: StepTiming | undefined;
  /** Set for a new child. It may end soon, unless it needs what this attempt holds. */
  child?: "quick" | "heldUp";
}

/** An error is built only when it is delivered, because from then on the function may continue past it. */
export type Outcome = { readonly value: unknown } | { readonly errorOf: () => unknown };

export interface StepWorkOptions {
  readonly host: StepHost;
  readonly log: StepLog;
  readonly order: CallOrder;
  readonly errors: StepErrors;
  readonly doom: {
    error(): { readonly error: unknown } | undefined;
    condemn(error: unknown): void;
  };
  readonly isAborted: () => boolean;
  /** The calls that are not settled, without nested steps. */
  readonly openCalls: () => readonly Call[];
}

/** The step whose function is running. What that function has left behind keeps this context. */
const inStep = new AsyncLocalStorage<{ call: Call | undefined }>();

const reasonCharsMax = 500;

export class StepWork {
  readonly #o: StepWorkOptions;
  /** The steps whose functions are running. */
  readonly running = new Set<Call>();
  /** The steps that have begun, and whose outcomes are not recorded yet. */
  readonly unrecorded = new Set<Call>();
  #cutOff: SkeinError | undefined;
  #hasBegun = false;
  #storingInput: Promise<unknown> | undefined;

  constructor(options: StepWorkOptions) {
    this.#o = options;
  }

  /** The step whose code is being executed. */
  get runningStep(): Call | undefined {
    const call = this.running.size > 0 ? inStep.getStore()?.call : undefined;
    return call && this.running.has(call) ? call : undefined;
  }

  get currentStep(): { readonly name: string; readonly isLastTry: boolean } | undefined {
    const call = this.runningStep;
    return call && { name: call.name, isLastTry: this.#isLastTry(call.name) };
  }

  /** The error for the waits that are open when the function ends while a step runs. */
  cutOff(): SkeinError {
    return (this.#cutOff ??= texts.cutOff());
  }

  // ── beginning ──────────────────────────────────────────────────────────────────────────

  /** Returns false if it has rejected the call. What it throws dooms the attempt. */
  async begin(call: Call): Promise<boolean> {
    const { request, name } = call;
    this.#checkRoom();
    this.reportDoubt();
    switch (request.type) {
      case "step":
        this.unrecorded.add(call);
        return this.#runStep(call, request.act).finally(() => this.unrecorded.delete(call));
      case "child":
        return this.#submit(call, request.invocation);
      case "stop":
        if (this.#o.host.code === undefined) throw texts.notYet("ctx.stopWaiting");
        await this.#record(call, { type: "stopped", name, value: "" });
        return true;
      case "sleep":
      case "wait":
        await this.#record(call, { type: request.type, name, ...deadlineOf(name, request.when) });
        return true;
    }
  }

  reportDoubt(): void {
    const unreached = this.#o.order.takeDoubt();
    if (unreached) this.#o.host.onDoubt?.(unreached.name);
  }

  /** The leader checks this too, but only after a step has had its effect. */
  #checkRoom(): void {
    const { log } = this.#o;
    if (log.used >= limits.stepsMax) throw texts.tooManySteps();
    if (log.bytes > limits.stepBytesMax) throw texts.tooManyBytes();
  }

  /** No call may begin before the returned promise resolves, because a default may be the key of its effect. */
  recordInput(): Promise<unknown> | undefined {
    if (this.#hasBegun) return this.#storingInput;
    this.#hasBegun = true;
    const { host, log } = this.#o;
    if (host.code === undefined) return undefined;
    const record = host.input?.record(inputRecordIn(log.records));
    if (!record) return undefined;
    const ask = { type: "defaults", name: texts.defaultsName, value: record.json } as const;
    if (record.mayVary) this.#storingInput = log.add(ask);
    else log.addLater(ask);
    return this.#storingInput;
  }

  async #runStep(call: Call, act: unknown): Promise<boolean> {
    if (typeof act !== "function") throw texts.noFunction(call.name);
    const scope: { call: Call | undefined } = { call };
    let value: unknown;
    let thrown: { readonly error: unknown } | undefined;
    const stopTiming = this.#o.host.timeStep?.(call.name);
    this.running.add(call);
    try {
      value = await inStep.run(scope, (): unknown => awaitable(act()));
    } catch (error) {
      thrown = { error };
    }
    scope.call = undefined;
    this.running.delete(call);
    call.timing = stopTiming?.();
    if (thrown) return this.#threw(call, thrown.error);
    const abort = call.hasSeenAbort ? this.#o.doom.error()?.error : this.#o.host.interruption?.();
    if (abort === undefined) await this.#recordValue(call, value);
    else await this.#recordInterrupted(call, value, abort);
    return abort === undefined;
  }

  async #submit(call: Call, invocation: Invocation): Promise<boolean> {
    let child: string;
    try {
      child = await this.#o.host.port.submit(invocation);
    } catch (error) {
      // Without the history of the child, the task would repeat what that has done (Q7).
      if (isInstance(error, SkeinError) && error.code === "archive_gone") throw error;
      return this.#threw(call, finalIfLasting(error));
    }
    const { holdsUp } = await this.#record(call, { type: "child", name: call.name, value: child });
    call.child = holdsUp ? "heldUp" : "quick";
    return true;
  }

  // ── recording ──────────────────────────────────────────────────────────────────────────

  #record(call: Call, ask: StepAsk, more?: Partial<CallFacts>): Promise<StepAnswer> {
    const { host, log } = this.#o;
    if (host.code === undefined) return log.add(ask);
    call.hasRecord = true;
    const others = call.parent ? [] : this.#o.openCalls().filter((other) => other !== call);
    for (const other of others) {
      // A loser must leave a trace, or after a deploy it would look like a new step that has no rival.
      if (
        other.hasRecord ||
        other.request.type !== "step" ||
        other.settledBefore >= call.settledBefore
      )
        continue;
      other.hasRecord = true;
      log.addLater({ type: "began", name: other.name, value: "", call: this.#factsOf(other) });
    }
    const { timing } = call;
    return log.add({ ...ask, call: this.#factsOf(call, timing ? { ...more, timing } : more) });
  }

  #factsOf({ name, burst, parent, isConcurrent }: Call, more?: Partial<CallFacts>): CallFacts {
    const company = parent ? { parent: parent.name } : isConcurrent && { isConcurrent };
    return this.#o.order.factsOf(name, burst, { ...company, ...more });
  }

  /** The effect has happened, so a value that cannot be recorded must not make the step run again. */
  async #recordValue(call: Call, value: unknown): Promise<void> {
    const { host } = this.#o;
    const { name } = call;
    const line = await lineOf(host, name, value);
    if (typeof line === "string") await this.#record(call, { type: "value", name, value: line });
    else if (host.code === undefined) throw texts.unusable(name, line.unusable);
    else {
      host.warn(texts.unusableWarning(name, line.unusable));
      await this.#record(call, { type: "value", name, value: "" }, line);
    }
    host.onProgress();
  }

  /** The step gets no outcome and uses no try. Its value is kept only for an undo (K14). */
  async #recordInterrupted(call: Call, value: unknown, abort: unknown): Promise<void> {
    const { host, doom } = this.#o;
    const { name } = call;
    const unusable = toTaskError(abort).message.slice(0, reasonCharsMax);
    doom.condemn(abort);
    host.warn(texts.interruptedStep(name, unusable));
    // There are no undos below feature level 8.
    if (host.code !== undefined) {
      const line = await lineOf(host, name, value);
      if (typeof line !== "string") host.warn(texts.unusable(name, line.unusable).message);
      const kept = typeof line === "string" ? line : unrecordedValue;
      await this.#record(call, { type: "began", name, value: kept }, { unusable });
    }
    call.reject(abort);
  }

  async #threw(call: Call, error: unknown): Promise<boolean> {
    const { host, log, errors, doom, isAborted } = this.#o;
    const { name } = call;
    const doomed = doom.error();
    const isCutOff = this.#cutOff !== undefined && error === this.#cutOff;
    // A nested step that is retried fails the step around it, which has not used a try of its own.
    const isEcho = doomed && (error === doomed.error || call.hasNested === true);
    // A process may be told to stop before its attempt is aborted (K14).
    const isStopped = isAborted() || host.interruption?.() !== undefined;
    const isCounted = !isCutOff && !isEcho && !isStopped && !isRetryAfter(error);
    const isFinal = () => errors.isOutcome(error) || isFinalError(error, host.finalErrors);
    const isLast = isCounted && (this.#isLastTry(name) || isFinal());
    if (!isLast && !isCutOff) doom.condemn(error);
    const tries = log.triesOf(name) + 1;
    if (isLast && host.code !== undefined) {
      const value = errors.thrown(name, error);
      // Beside a step that is being retried, this count must not make the task's failure its last.
      await this.#record(call, { type: "exhausted", name, value }, doomed ? {} : { tries });
      return true;
    }
    if (isCounted && host.code !== undefined) {
      await this.#record(call, { type: "failed", name, value: retriedLine(error) }, { tries });
      host.onRetry?.(tries);
    }
    if (isLast) call.reject(errors.deliver(name, errors.thrown(name, error), unmarked));
    else call.reject(error);
    return false;
  }

  #isLastTry(name: string): boolean {
    const { host, log } = this.#o;
    const { attemptsMax } = host;
    return attemptsMax === undefined ? host.isLast() : log.triesOf(name) + 1 >= attemptsMax;
  }

  /** The function has continued past its errors, so a retry of the job must meet them too. */
  async markErrors(): Promise<void> {
    const { host, log, errors } = this.#o;
    const facts = host.code === undefined ? {} : { call: { code: host.code, after: log.count } };
    await Promise.all(
      errors.takeUnmarked().map((mark) => log.add({ type: "error", ...mark, ...facts })),
    );
    host.onProgress();
  }

  // ── outcomes ───────────────────────────────────────────────────────────────────────────

  async outcomeOf(call: Call, n: number): Promise<Outcome> {
    const { host, log } = this.#o;
    const { request, name } = call;
    if (request.type !== "step" && n > (log.inherited ?? 0)) host.onProgress();
    if (request.type === "sleep") return { value: undefined };
    if (request.type === "wait" || request.type === "stop") {
      const event = log.find("event", name);
      return { value: event ? host.decode(await jsonOf(host, event.value)) : null };
    }
    if (request.type === "child" && !log.finished(name)) {
      const failure = await this.#collect(call, request.invocation);
      if (failure !== undefined) return this.#failure(name, failure, n);
    }
    const { type, value = "", call: facts } = log.finished(name) ?? {};
    if (facts?.unusable !== undefined) return { value: unusableValue(name, facts.unusable) };
    const json = await jsonOf(host, value);
    if (type !== "value") return this.#failure(name, json, n);
    const recorded = json === "" ? undefined : host.decode(json);
    const isSettled = request.type === "child" && request.invocation.isSettled;
    return { value: isSettled ? deliveredOutcomes(recorded) : recorded };
  }

  #failure(name: string, line: string, n: number): Outcome {
    const { log, errors } = this.#o;
    const isMarked = log.find("error", name) !== undefined;
    return { errorOf: () => errors.deliver(name, line, { n, isMarked }) };
  }

  /** Records the result of a child that has ended. If that has failed, it returns the error's line instead. */
  async #collect(call: Call, { isMany, isSettled }: Invocation): Promise<string | undefined> {
    const { host, log, errors } = this.#o;
    let results: readonly unknown[];
    try {
      results = await host.port.results(log.find("child", call.name)?.value ?? "", isSettled);
    } catch (error) {
      if (!(error instanceof SkeinError && error.code === "task_failed")) throw error;
      return errors.thrown(call.name, finalIfLasting(error));
    }
    await this.#recordValue(call, isMany ? results : results[0]);
    return undefined;
  }
}

/** Below feature level 8, an error has no record until the function has continued past it. */
const unmarked = { n: 0, isMarked: false };
