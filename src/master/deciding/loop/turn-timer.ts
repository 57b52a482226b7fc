// Schedules the loop's next turn: soon, by a deadline, after a delay, or after a back-off.

import { exponentialMs } from "../../../lib/backoff.ts";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";

/** A full journal is retried at the longest back-off. */
const backoff = { firstMs: 10, maxMs: 2_000 };
/** The loop turns at least once a minute, because retirement and retention have no timers. */
const sleepMsMax = 60_000;

export class TurnTimer {
  readonly #clock: Clock;
  readonly #defer: (fire: () => void) => void;
  readonly #turn: () => void;
  #scheduled = false;
  #stopped = false;
  #backingOff = false;
  /** The number of back-offs in a row. Each one doubles the delay. */
  #backOffs = 0;
  #cancelTimer: CancelTimer = () => {};
  #cancelDeadline: CancelTimer | undefined;

  constructor(clock: Clock, defer: (fire: () => void) => void, turn: () => void) {
    this.#clock = clock;
    this.#defer = defer;
    this.#turn = turn;
  }

  /** Schedules one turn after the pending events. */
  soon(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.#defer(() => {
      this.#scheduled = false;
      if (!this.#backingOff && !this.#stopped) this.#turn();
    });
  }

  /** Makes sure that a turn follows within `ms`. An earlier deadline stays, and `sleep` does not replace it. */
  within(ms: number): void {
    this.#cancelDeadline ??= this.#clock.after(ms, () => this.hurry());
  }

  /** If there is a deadline, schedules its turn now and returns true. */
  hurry(): boolean {
    if (!this.#cancelDeadline) return false;
    this.clearDeadline();
    this.soon();
    return true;
  }

  clearDeadline(): void {
    this.#cancelDeadline?.();
    this.#cancelDeadline = undefined;
  }

  /** Schedules a turn in `ms`, replacing the previous timer. */
  sleep(ms: number): void {
    this.cancelSleep();
    const delay = Math.min(Math.max(1, ms), sleepMsMax);
    this.#cancelTimer = this.#clock.after(delay, () => this.soon());
  }

  /** Cancels the timer. */
  cancelSleep(): void {
    this.#cancelTimer();
  }

  /** Suspends turns for a while. */
  backOff(): void {
    this.#backingOff = true;
    const backOffMs = exponentialMs(this.#backOffs++, backoff);
    this.#clock.after(backOffMs, () => {
      this.#backingOff = false;
      this.soon();
    });
  }

  /** Resets the back-off after a successful append. */
  resetBackOff(): void {
    this.#backOffs = 0;
  }

  stop(): void {
    this.#stopped = true;
    this.clearDeadline();
    this.#cancelTimer();
  }
}
