// The steps and waits of one attempt: `ctx.step`, `ctx.sleep`, `ctx.waitFor` and `ctx.invoke`.
//
// - A call gets its value only from a record, and calls are settled one at a time in the order of those records.
//   So a later attempt sees what the first one saw, also in a race.
// - An error that a retry could mend dooms the attempt. Every later call throws it, and the attempt fails with it
//   whatever the function does. A last or final error is recorded only when the function goes on after it (Q3).
// - The attempt ends or is suspended only while no step runs. A suspension settles nothing, ever (Q5).
// - Nothing waits for what cannot come. A step that outlives the function loses the waits that it may await, and
//   an app's `wrap` loses its calls when it goes on after the function.

import { AsyncLocalStorage } from "node:async_hooks";
import { clearTimeout, setImmediate, setTimeout } from "node:timers";
import { checkStepName } from "../../../protocol/apps/step-name.ts";
import { isRetryAfter } from "../../../protocol/data/retry-after.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons, type StepAsk, type WaitType } from "../../../protocol/model.ts";
import { errorJson, isFinalError, toTaskError } from "../shared/task-errors.ts";
import { StepLog, type Known } from "./step-log.ts";
import { Halt, isSuspension, never, type Invocation, type StepHost } from "./step-port.ts";
import type { StepTimers } from "./step-port.ts";
import { deadlineOf, errorLine, errorOfLine, finalIfLasting } from "./step-values.ts";
import { invalid, jsonOf, lineOf } from "./step-values.ts";

interface Call {
  readonly name: string;
  readonly type: "step" | WaitType;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
  isMany: boolean;
  /** The record that settles it, once that is known. */
  end: Known | undefined;
  /** How many calls had been settled before it. If more are now, the function may have gone on without it. */
  readonly settledBefore: number;
  /** Set for a new child. It may end soon, unless it needs what this attempt holds. */
  child: "quick" | "heldUp" | undefined;
}

export type FunctionEnd = { readonly value: unknown } | { readonly error: unknown };

/** The step whose function is running. What that function has left behind keeps this context. */
const inStep = new AsyncLocalStorage<{ run: StepRun | undefined; readonly name: string }>();

const nodeTimers: StepTimers = {
  soon: (fire) => void setImmediate(fire),
  after(ms, fire) {
    const timer = setTimeout(fire, ms);
    return () => clearTimeout(timer);
  },
};

export class StepRun {
  readonly #host: StepHost;
  readonly #timers: StepTimers;
  readonly #log: StepLog;
  readonly #names = new Set<string>();
  /** The calls that only wait for their record, or for their turn. */
  readonly #open = new Set<Call>();
  /** Last or final errors of steps, which the function has not survived yet. */
  #unrecorded: { readonly name: string; readonly error: unknown }[] = [];
  #recording: Promise<unknown> | undefined;
  readonly #recorded = new Map<unknown, string>();
  #doom: { readonly error: unknown } | undefined;
  /** Running steps, and requests that record. */
  #busy = 0;
  #runningSteps = 0;
  /** The error of the waits that were open when the function ended while a step ran. */
  #cutOff: SkeinError | undefined;
  /** Each rejects a call of the app's `wrap`. */
  readonly #refusalsOfWrap: (() => void)[] = [];
  #settled = 0;
  #isTurnDue = false;
  #isSettling = false;
  #isPolling = false;
  #stopLingering: (() => void) | undefined;
  /** Set once the function has returned or thrown. */
  #onQuiet: (() => void) | undefined;
  #isOver = false;
  isHalted = false;

  constructor(host: StepHost) {
    this.#host = host;
    this.#timers = host.timers ?? nodeTimers;
    this.#log = new StepLog(host.port);
  }

  get isStepRunning(): boolean {
    return this.#runningSteps > 0;
  }

  step(name: string, act: unknown): Promise<unknown> {
    return this.#call("step", name, async (call) => {
      if (this.#log.finished(name)) return true;
      if (typeof act !== "function")
        throw invalid(
          `The step ${JSON.stringify(name)} has no function.`,
          "Write ctx.step(name, () => …).",
        );
      checkRoom(this.#log.used);
      await this.#host.port.ready?.();
      const scope: { run: StepRun | undefined; name: string } = { run: this, name };
      let value: unknown;
      this.#runningSteps++;
      try {
        value = await inStep.run(scope, (): unknown => act());
      } catch (error) {
        return this.#failed(call, error);
      } finally {
        scope.run = undefined;
        this.#runningSteps--;
      }
      await this.#finished({ type: "value", name, value: await lineOf(this.#host, name, value) });
      return true;
    });
  }

  /** `type` is "wait" for an event. */
  wait(type: "sleep" | "wait", name: string, when: unknown): Promise<unknown> {
    return this.#call(type, name, async (call) => {
      if (this.#log.find(type, name) ?? this.#endOf(call)) return true;
      await this.#log.add({ type, name, ...deadlineOf(name, when) });
      return true;
    });
  }

  invoke(invocation: Invocation): Promise<unknown> {
    const { name, isMany } = invocation;
    return this.#call("child", name, async (call) => {
      call.isMany = isMany;
      if (this.#log.find("child", name) ?? this.#log.finished(name)) return true;
      checkRoom(this.#log.used);
      let child: string;
      try {
        child = await this.#host.port.submit(invocation);
      } catch (error) {
        return this.#failed(call, finalIfLasting(error));
      }
      const { holdsUp } = await this.#log.add({ type: "child", name, value: child });
      call.child = holdsUp ? "heldUp" : "quick";
      return true;
    });
  }

  /** Call this when the function has ended. It settles as the attempt must end, and never after a halt. */
  async finish(end: FunctionEnd): Promise<unknown> {
    if (this.isHalted) {
      if ("error" in end && !isSuspension(end.error)) logLate(end.error);
      return never();
    }
    if ("value" in end) this.#recordErrors();
    await new Promise<void>((resolve) => {
      this.#onQuiet = resolve;
      this.#turnSoon();
    });
    if (this.#doom) throw this.#doom.error;
    if ("value" in end) return end.value;
    const line = this.#recorded.get(end.error);
    throw line === undefined ? end.error : errorOfLine(line);
  }

  /** Call this when a `wrap` calls `next`. The function's end waits for all steps, so none may wait for it. */
  checkNext(): void {
    const scope = inStep.getStore();
    if (scope?.run !== this) return;
    const message = `The app's wrap called next() inside the step ${JSON.stringify(scope.name)}.`;
    throw invalid(message, "Call next() before the step or after it.");
  }

  /** Call this when a `wrap` goes on after the function. Its open calls would never settle. */
  releaseWrap(): void {
    for (const refuse of this.#refusalsOfWrap.splice(0)) refuse();
  }

  // ── beginning ──────────────────────────────────────────────────────────────────────────

  /** `begin` returns false if it has rejected the call. What it throws dooms the attempt. */
  #call(
    type: Call["type"],
    name: string,
    begin: (call: Call) => Promise<boolean>,
  ): Promise<unknown> {
    const isOfWrap = this.#host.isWrap?.() === true;
    if (this.isHalted && !isOfWrap) return never();
    const scope = inStep.getStore();
    const outer = scope?.run === this ? scope.name : undefined;
    const promise = new Promise((resolve, reject) => {
      if (this.#doom) return reject(this.#doom.error);
      if (isOfWrap) {
        const refuse = () => reject(tooLateForWrap(name));
        if (this.isHalted || this.#isOver) return refuse();
        this.#refusalsOfWrap.push(refuse);
      }
      if (this.#onQuiet && outer === undefined) return reject(tooLate(name));
      const call: Call = {
        name,
        type,
        resolve,
        reject,
        isMany: false,
        end: undefined,
        settledBefore: this.#settled,
        child: undefined,
      };
      const begun = this.#work(async () => {
        this.#checkCall(call, outer);
        if (!this.#onQuiet) this.#recordErrors();
        await this.#log.open();
        await this.#recording;
        if (!this.#doom && (await begin(call)) && !this.#doom) this.#open.add(call);
      });
      void begun.then(() => this.#doom && !this.isHalted && reject(this.#doom.error));
    });
    // A call may be awaited later than it fails. The attempt's outcome does not depend on a handler.
    promise.catch(() => {});
    return promise;
  }

  #checkCall({ name, type }: Call, outer: string | undefined): void {
    checkStepName(name);
    const shown = JSON.stringify(name);
    if (this.#names.has(name)) {
      const hint = "Give each step its own name. In a loop, add the number of the round.";
      throw invalid(`The name ${shown} is used for two steps.`, hint);
    }
    // Parallel steps would all begin before the first is recorded.
    checkRoom(this.#names.size);
    this.#names.add(name);
    if (type === "step" || outer === undefined) return;
    const message = `${shown} waits inside the step ${JSON.stringify(outer)}.`;
    throw invalid(message, "A step runs in one process. Wait before it or after it.");
  }

  /** Never rejects. */
  async #work(act: () => Promise<unknown>): Promise<void> {
    this.#busy++;
    this.#turnSoon();
    try {
      await act();
    } catch (error) {
      this.#broke(error);
    } finally {
      this.#busy--;
      this.#turnSoon();
    }
  }

  async #finished(ask: StepAsk): Promise<void> {
    await this.#log.add(ask);
    this.#host.onFinished();
  }

  // ── failing ────────────────────────────────────────────────────────────────────────────

  #failed(call: Call, error: unknown): false {
    const { finalErrors, isLast } = this.#host;
    const staysFailed = !isRetryAfter(error) && (isLast() || isFinalError(error, finalErrors));
    if (staysFailed && !this.#doom) this.#unrecorded.push({ name: call.name, error });
    else if (!this.#cutOff || error !== this.#cutOff) this.#condemn(error);
    this.#settled++;
    call.reject(error);
    return false;
  }

  /** The function has survived these errors, so later attempts must meet them too. */
  #recordErrors(): void {
    if (this.#unrecorded.length === 0 || this.#doom) return;
    const asks = this.#unrecorded.splice(0).map(({ name, error }) => {
      const value = errorLine(error);
      this.#recorded.set(error, value);
      return this.#finished({ type: "error", name, value });
    });
    this.#recording = this.#work(() => Promise.all(asks));
  }

  /** Handles an error that is not the user's function's. */
  #broke(error: unknown): void {
    if (!(error instanceof SkeinError && error.code === "archive_gone"))
      return this.#condemn(finalIfLasting(error));
    // Without all records, the function would repeat what it has done (Q7).
    this.#doom ??= { error };
    const { name, code } = endReasons.noInput;
    this.#halt(new Halt(code, errorJson({ name, message: error.message, hint: error.hint })));
  }

  #condemn(error: unknown): void {
    if (this.isHalted || this.#isOver) return;
    this.#doom ??= { error };
    for (const call of this.#open) call.reject(this.#doom.error);
    this.#open.clear();
  }

  // ── settling ───────────────────────────────────────────────────────────────────────────

  /** Each turn is a task of the event loop, so the function has reacted to one value before it gets the next. */
  #turnSoon(): void {
    this.#stopLingering?.();
    this.#stopLingering = undefined;
    if (this.#isTurnDue) return;
    this.#isTurnDue = true;
    this.#timers.soon(() => {
      this.#isTurnDue = false;
      this.#turn();
    });
  }

  #turn(): void {
    if (this.isHalted || this.#isOver || this.#isSettling) return;
    if (this.#onQuiet && this.#busy === 0) {
      this.#isOver = true;
      return this.#onQuiet();
    }
    let first: Call | undefined;
    for (const call of this.#open) {
      call.end ??= this.#endOf(call);
      if (call.end && call.end.n < (first?.end?.n ?? Infinity)) first = call;
    }
    if (first?.end) return void this.#settle(first, first.end);
    if (this.#open.size === 0) return;
    if (this.#onQuiet) return this.#cutOffWaits();
    if (this.#busy > 0) return this.#poll();
    if (this.#unrecorded.length > 0) return this.#recordErrors();
    if (this.#isBlocked()) return this.#suspend();
    this.#stopLingering ??= this.#timers.after(this.#host.lingerMs, () => this.#suspend());
    this.#poll();
  }

  /** The function has ended, so nothing polls any more. A step that is cut off has not failed. */
  #cutOffWaits(): void {
    if (this.#runningSteps === 0) return;
    this.#cutOff ??= new SkeinError("attempt_over", "The task returned or threw during this wait.");
    for (const call of this.#open) call.reject(this.#cutOff);
  }

  #endOf({ type, name }: Call): Known | undefined {
    const log = this.#log;
    if (type === "step") return log.finished(name);
    const over = log.find(`over ${type}`, name);
    if (type === "sleep") return over;
    return over ?? (type === "wait" ? log.find("event", name) : log.finished(name));
  }

  async #settle(call: Call, end: Known): Promise<void> {
    this.#isSettling = true;
    await this.#work(async () => {
      const record = call.type === "child" ? await this.#collect(call) : end;
      const json = record && record.type !== "over" ? await jsonOf(this.#host, record.value) : "";
      if (!this.#open.has(call) || this.isHalted) return;
      if (record?.type === "error") call.reject(errorOfLine(json));
      else if (call.type === "wait") call.resolve(json === "" ? null : this.#host.decode(json));
      else if (record) call.resolve(json === "" ? undefined : this.#host.decode(json));
      this.#open.delete(call);
      this.#settled++;
    });
    this.#isSettling = false;
  }

  /** Records the result of a child that has ended. Returns undefined if it has rejected the call. */
  async #collect(call: Call): Promise<Known | undefined> {
    const { name } = call;
    const known = this.#log.finished(name);
    if (known) return known;
    let results: readonly unknown[];
    try {
      results = await this.#host.port.results(this.#log.find("child", name)?.value ?? "");
    } catch (error) {
      if (!(error instanceof SkeinError && error.code === "task_failed")) throw error;
      this.#failed(call, finalIfLasting(error));
      return undefined;
    }
    const value = await lineOf(this.#host, name, call.isMany ? results : results[0]);
    await this.#finished({ type: "value", name, value });
    return this.#log.finished(name);
  }

  // ── waiting ────────────────────────────────────────────────────────────────────────────

  /** After a race, the function may be busy with other work, which a suspension would put off until the loser ends. */
  #isBlocked(): boolean {
    const calls = [...this.#open];
    const surely = calls.filter(({ settledBefore }) => settledBefore === this.#settled);
    if (surely.some(({ child }) => child === "heldUp")) return true;
    return surely.length > 0 && !calls.some(({ child }) => child === "quick");
  }

  #poll(): void {
    if (this.#isPolling) return;
    this.#isPolling = true;
    const { count } = this.#log;
    const onAnswer = () => {
      this.#isPolling = false;
      // A poll without news must not restart the time that the attempt stays.
      if (this.#log.count > count) this.#turnSoon();
      else if (!this.#isTurnDue) this.#turn();
    };
    this.#log.poll().then(onAnswer, (error: unknown) => {
      this.#broke(error);
      this.#turnSoon();
    });
  }

  #suspend(): void {
    if (this.#doom) return;
    const names = [...this.#open].map(({ name }) => JSON.stringify(name));
    const more = names.length > 3 ? ` and ${names.length - 3} more` : "";
    const { name, code } = endReasons.suspended;
    const message = `it waited for ${names.slice(0, 3).join(", ")}${more}`;
    // The core reads `seen`, which must come first.
    this.#halt(new Halt(code, JSON.stringify({ seen: this.#log.count, name, message })));
  }

  #halt(halt: Halt): void {
    if (this.isHalted || this.#isOver) return;
    this.isHalted = true;
    this.#stopLingering?.();
    this.#open.clear();
    this.#host.onHalt(halt);
  }
}

/** The leader checks this too, but only after a step has had its effect. */
function checkRoom(used: number): void {
  if (used < limits.stepsMax) return;
  throw new SkeinError("too_large", `A task may have ${limits.stepsMax} steps.`, {
    hint: "Let the task enqueue a successor that goes on with the work.",
  });
}

function tooLate(name: string): SkeinError {
  const message = `The step ${JSON.stringify(name)} was called after its task had returned or thrown.`;
  return new SkeinError("attempt_over", message, { hint: "Await every step." });
}

function tooLateForWrap(name: string): SkeinError {
  const message = `The app's wrap used the step or wait ${JSON.stringify(name)} after next() had ended.`;
  return new SkeinError("attempt_over", message, {
    hint: "Await it before next(), or do the work without a step.",
  });
}

/** What a suspended attempt has left behind is nobody's failure. */
export function logLate(error: unknown): void {
  const { name, message } = toTaskError(error);
  console.error(`[skein] An error after the task was suspended is ignored: ${name}: ${message}`);
}
