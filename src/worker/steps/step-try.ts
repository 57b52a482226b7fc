// The signal and the timeout of one try of a step. Only a step with options has them.
//
// Neither outlives the step's function, because a signal that aborted later could close a stream or cancel a child that
// the step has handed on. As for an attempt, the time spent waiting for the cluster does not count (T5).

import { limits } from "../../protocol/limits.ts";
import { NoEffect } from "./no-effect.ts";
import { nodeTimers, type StepHost } from "./step-port.ts";
import { timedOut } from "./step-texts.ts";

type TryHost = Pick<StepHost, "timers" | "stalledMs" | "overdueMs">;

/** During an outage, a timeout that is due is checked no more often than this. */
const recheckMs = 50;

export class StepTry {
  readonly #host: TryHost;
  readonly #controller = new AbortController();
  #cancelTimer: (() => void) | undefined;
  /** Set until the timeout has fired or is stopped. */
  #startTimeout: (() => void) | undefined;
  #isSeen = false;
  /** Set once the step has exceeded its own timeout. */
  timeout: Error | undefined;
  /** The argument of the step's function. */
  readonly argument: { readonly signal: AbortSignal; readonly noEffect: (error: unknown) => never };

  constructor(host: TryHost) {
    this.#host = host;
    const read = () => {
      this.markSeen();
      return this.#controller.signal;
    };
    this.argument = {
      get signal() {
        return read();
      },
      noEffect: (error) => {
        throw new NoEffect(this, error);
      },
    };
    // Programs pass the argument on as options, as in `fetch(url, { ...step })`.
    Object.defineProperty(this.argument, "noEffect", { enumerable: false });
  }

  /** The abort that the step's code may have seen by now (K14). */
  get interruption(): unknown {
    const { signal } = this.#controller;
    return this.#isSeen && signal.aborted ? signal.reason : undefined;
  }

  markSeen(): void {
    this.#isSeen = true;
  }

  /** Starts the timeout. The promise resolves if the grace period after it expires too. */
  limit(name: string, ms: number, onTimeout: (error: Error) => void): Promise<undefined> {
    return new Promise((resolve) => {
      const expire = () => {
        this.#startTimeout = undefined;
        const error = (this.timeout = timedOut(name, ms));
        this.#after(this.#host.overdueMs ?? limits.killGraceMs, () => resolve(undefined));
        this.#controller.abort(error);
        onTimeout(error);
      };
      this.#startTimeout = () => this.#after(ms, expire);
      this.#startTimeout();
    });
  }

  /** Passes on the abort of the attempt or of an outer step, whose grace period then applies. */
  abort(reason: unknown): void {
    this.stop();
    this.#controller.abort(reason);
  }

  /** Call this while a commit loss holds back a nested step (X31). */
  suspendTimeout(): void {
    if (this.#startTimeout) this.#cancelTimer?.();
  }

  /** The step gets its entire timeout again, as it would in a new attempt. */
  restartTimeout(): void {
    this.suspendTimeout();
    this.#startTimeout?.();
  }

  stop(): void {
    this.#startTimeout = undefined;
    this.#cancelTimer?.();
  }

  #after(ms: number, fire: () => void): void {
    const { timers = nodeTimers, stalledMs = () => 0 } = this.#host;
    const before = stalledMs();
    this.#cancelTimer = timers.after(ms, () => {
      const pausedMs = stalledMs() - before;
      if (pausedMs > 0) this.#after(Math.max(pausedMs, recheckMs), fire);
      else fire();
    });
  }
}
