// Measures for how long the event loop of a shared slot has not responded (H4). It counts its own ticks and not the
// time, so a worker that was paused or suspended blames no slot.

import type { CancelTimer, Clock } from "../../../lib/clock.ts";

const tickMs = 100;

export interface LoopHandlers {
  readonly ping: () => void;
  /** Whether the worker has stopped reading from the slot, so that it cannot see an answer. */
  readonly isPaused: () => boolean;
  /** Called at each tick. It returns whether the slot still has attempts. */
  readonly onTick: () => boolean;
}

export class LoopWatch {
  /** The time for which the last ping has been unanswered. */
  silentMs = 0;
  readonly #clock: Clock;
  readonly #handlers: LoopHandlers;
  #isAsked = false;
  #hasEnded = false;
  #timer: CancelTimer | undefined;

  constructor(clock: Clock, handlers: LoopHandlers) {
    this.#clock = clock;
    this.#handlers = handlers;
  }

  /** Call this whenever the slot gets attempts. */
  start(): void {
    this.#timer ??= this.#clock.after(tickMs, () => this.#tick());
  }

  answered(): void {
    this.#isAsked = false;
    this.silentMs = 0;
  }

  /**
   * Call this when an attempt ends, which makes the next ping unnecessary. It does not count as a response to a ping,
   * because the watchdog may have sent the outcome. Other messages prove nothing: a busy loop can print or report
   * progress forever.
   */
  attemptEnded(): void {
    this.#hasEnded = true;
  }

  stop(): void {
    this.#timer?.();
  }

  #tick(): void {
    this.#timer = undefined;
    if (this.#isAsked) {
      if (!this.#handlers.isPaused()) this.silentMs += tickMs;
    } else if (!this.#hasEnded) {
      this.#handlers.ping();
      this.#isAsked = true;
    }
    this.#hasEnded = false;
    if (this.#handlers.onTick()) this.start();
  }
}
