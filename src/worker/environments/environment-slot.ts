// The slot of a job with an environment. It starts the real slot once the layers are ready.
//
// Until then it has no process, and holds the attempts that it is given. So they keep their resources, their timeouts
// have not begun, and nothing is built for an attempt that ends before it reaches a slot.

import type { CancelTimer } from "../../lib/clock.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons, unstartedCode } from "../../protocol/model.ts";
import { endOutcome } from "../agent/lane.ts";
import type { Slot, SlotAttempt, SlotHandlers, SlotOutcome } from "../slots/executor.ts";
import type { SlotSupport } from "../slots/parent/slot-support.ts";
import type { BuildFailure } from "./build-slot.ts";
import type { Waiter } from "./builds.ts";

export interface SlotDependencies {
  readonly support: SlotSupport;
  readonly isPrepared: boolean;
  /** Whether the folders still exist. Somebody may delete them by hand under a warm slot. */
  readonly isIntact: () => boolean;
  /** Waits for the first missing layer. Returns a function that ends the wait, or undefined if none is missing. */
  readonly awaitLayer: (waiter: Waiter) => (() => void) | undefined;
  readonly start: (handlers: SlotHandlers) => Slot;
}

const drainCheckMs = 500;

export class EnvironmentSlot implements Slot {
  readonly id: number;
  readonly #handlers: SlotHandlers;
  readonly #dependencies: SlotDependencies;
  /** The attempts that the real slot does not have yet, each with the function that ends its wait. */
  readonly #held = new Map<SlotAttempt, (() => void) | undefined>();
  readonly #logBytes = new Map<SlotAttempt, number>();
  readonly #onExit: (() => void)[] = [];
  #real: Slot | undefined;
  #isRealReady = false;
  #isStopping = false;
  #attempts = 0;
  #drainCheck: CancelTimer | undefined;

  constructor(id: number, handlers: SlotHandlers, dependencies: SlotDependencies) {
    this.id = id;
    this.#handlers = handlers;
    this.#dependencies = dependencies;
    if (dependencies.isPrepared) this.#start();
    else queueMicrotask(() => void (this.#isStopping || handlers.onReady()));
  }

  get pid(): number | undefined {
    return this.#real?.pid;
  }

  get ownBytes(): number | undefined {
    return this.#real?.ownBytes;
  }

  get isIdle(): boolean {
    return this.#attempts === 0 && (this.#isRealReady || !this.#real);
  }

  give(attempts: readonly SlotAttempt[]): void {
    if (this.#isRealReady && this.isIdle && !this.#dependencies.isIntact()) this.stop(false);
    this.#attempts += attempts.length;
    if (this.#isRealReady) return this.#real?.give(attempts);
    if (this.#isStopping) return queueMicrotask(() => this.#dropped(attempts));
    this.#handlers.onPreparing?.(true);
    for (const given of attempts) this.#wait(given);
    this.#checkDrainLater();
  }

  #wait(given: SlotAttempt): void {
    const done = (failure: BuildFailure | undefined) => {
      if (!this.#held.has(given)) return;
      if (!failure) return this.#wait(given);
      const { code, message, ...more } = failure;
      this.#end(endOutcome(given, code, message, more));
    };
    const leave = this.#dependencies.awaitLayer({
      given,
      done,
      print: (bytes) => this.#print(given, bytes),
      advanced: () => this.#handlers.onActive?.(given, "hasAdvanced"),
    });
    this.#held.set(given, leave);
    if (!leave && !this.#real) this.#start();
  }

  #print(given: SlotAttempt, bytes: Uint8Array): void {
    const { job, task, attempt } = given;
    const address = { job: job.id, task, attempt, ...(job.serves && { rolls: true as const }) };
    const kept = this.#dependencies.support.logs.appendTo(address, { stream: "stderr", bytes });
    this.#logBytes.set(given, (this.#logBytes.get(given) ?? 0) + kept);
  }

  /** The agent considers these attempts to be running, but a drain should not wait for a build. */
  #checkDrainLater(): void {
    const { clock, isLeaving } = this.#dependencies.support;
    this.#drainCheck ??= clock.after(drainCheckMs, () => {
      this.#drainCheck = undefined;
      if (this.#held.size === 0) return;
      if (!isLeaving()) return this.#checkDrainLater();
      for (const given of this.#held.keys()) this.#end(endOutcome(given, endReasons.drained.code));
    });
  }

  #start(): void {
    const handlers = this.#handlers;
    if (!this.#dependencies.isPrepared) handlers.onPreparing?.(false);
    this.#real = this.#dependencies.start({
      ...handlers,
      onReady: () => {
        this.#isRealReady = true;
        if (this.#held.size > 0) this.#real?.give(this.#take());
        if (this.#dependencies.isPrepared) handlers.onReady();
      },
      onOutcomes: (outcomes) => this.#report(outcomes),
      onDropped: (attempts) => this.#dropped(attempts),
      onExit: (reason) => this.#exit(reason, this.#take()),
    });
  }

  #take(attempts = [...this.#held.keys()]): SlotAttempt[] {
    for (const given of attempts) {
      this.#held.get(given)?.();
      this.#held.delete(given);
    }
    return attempts;
  }

  #end(outcome: SlotOutcome): void {
    this.#take([outcome.given]);
    queueMicrotask(() => this.#report([outcome]));
  }

  #report(outcomes: readonly SlotOutcome[]): void {
    this.#attempts -= outcomes.length;
    const withLog = (one: SlotOutcome) => ({
      ...one,
      logBytes: one.logBytes + this.#endLog(one.given),
    });
    this.#handlers.onOutcomes(this.#logBytes.size > 0 ? outcomes.map(withLog) : outcomes);
  }

  #dropped(attempts: readonly SlotAttempt[]): void {
    this.#attempts -= attempts.length;
    for (const given of attempts) this.#endLog(given);
    this.#handlers.onDropped(attempts);
  }

  /** Returns how much of the attempt's log comes from builds. */
  #endLog(given: SlotAttempt): number {
    const bytes = this.#logBytes.get(given) ?? 0;
    const { logs } = this.#dependencies.support;
    if (this.#logBytes.delete(given)) logs.ended(given.job.id, given.task, given.attempt);
    return bytes;
  }

  /** The first attempt is kept, as if it were running. */
  drop(): void {
    if (this.#isRealReady) return this.#real?.drop();
    const behind = this.#take([...this.#held.keys()].slice(1));
    queueMicrotask(() => this.#dropped(behind));
  }

  cancel(given: SlotAttempt, code: number, graceMs: number): void {
    if (this.#held.has(given)) this.#end(endOutcome(given, unstartedCode(code)));
    else this.#real?.cancel(given, code, graceMs);
  }

  sleep(given: SlotAttempt, on: boolean): void {
    this.#real?.sleep?.(given, on);
  }

  stall(given: SlotAttempt, on: boolean): void {
    this.#real?.stall?.(given, on);
  }

  stop(force: boolean): void {
    if (this.#real) return this.#real.stop(force);
    if (this.#isStopping) return;
    this.#isStopping = true;
    const unstarted = this.#take();
    queueMicrotask(() => this.#exit("it was stopped", unstarted));
  }

  /** Stops an idle slot. Resolves when it has exited, or when its killed processes must be stuck in a driver. */
  retire(): Promise<void> {
    this.stop(false);
    return new Promise((resolve) => {
      const cancelTimer = this.#dependencies.support.clock.after(limits.deviceExitMs, resolve);
      this.#onExit.push(cancelTimer, resolve);
    });
  }

  #exit(reason: string, unstarted: readonly SlotAttempt[]): void {
    this.#isStopping = true;
    this.#drainCheck?.();
    if (unstarted.length > 0) {
      this.#handlers.onTaking?.(false);
      this.#dropped(unstarted);
    }
    this.#handlers.onExit(reason);
    for (const resolve of this.#onExit) resolve();
  }
}
