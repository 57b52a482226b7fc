// Schedules the loop's next turn: soon, after a delay, or after a back-off.

import type { CancelTimer, Clock } from "../../lib/clock.ts";

/** The longest back-off. A full journal is retried this often. */
const restMsMax = 2_000;
/** The loop turns at least once a minute, because retirement and retention have no timers. */
const sleepMsMax = 60_000;

export class Pump {
  readonly #clock: Clock;
  readonly #defer: (fire: () => void) => void;
  readonly #turn: () => void;
  #primed = false;
  #stopped = false;
  #resting = false;
  /** The number of back-offs in a row. Each one doubles the delay. */
  #rests = 0;
  #cancelSleep: CancelTimer = () => {};

  constructor(clock: Clock, defer: (fire: () => void) => void, turn: () => void) {
    this.#clock = clock;
    this.#defer = defer;
    this.#turn = turn;
  }

  /** Schedules one turn after the pending events. */
  soon(): void {
    if (this.#primed || this.#stopped) return;
    this.#primed = true;
    this.#defer(() => {
      this.#primed = false;
      if (!this.#resting && !this.#stopped) this.#turn();
    });
  }

  /** Schedules a turn in `ms`, replacing the previous timer. */
  sleep(ms: number): void {
    this.wake();
    const delay = Math.min(Math.max(1, ms), sleepMsMax);
    this.#cancelSleep = this.#clock.after(delay, () => this.soon());
  }

  /** Cancels the timer. */
  wake(): void {
    this.#cancelSleep();
  }

  /** Suspends turns for a while. */
  rest(): void {
    this.#resting = true;
    const restMs = Math.min(restMsMax, 10 * 2 ** this.#rests++);
    this.#clock.after(restMs, () => {
      this.#resting = false;
      this.soon();
    });
  }

  /** Resets the back-off after a successful append. */
  rested(): void {
    this.#rests = 0;
  }

  stop(): void {
    this.#stopped = true;
    this.#cancelSleep();
  }
}
