// A clock that only tests move.

import type { CancelTimer, Clock } from "./clock.ts";

export class HandClock implements Clock {
  /** The number of distinct times at which timers have fired. */
  wakeUps = 0;
  #wokeAt = -1;
  #now = 0;
  #timers: { readonly at: number; readonly fire: () => void }[] = [];
  readonly #wallStart: number;

  constructor(wallStart = 0) {
    this.#wallStart = wallStart;
  }

  now(): number {
    return this.#now;
  }

  wall(): number {
    return this.#wallStart + this.#now;
  }

  after(delayMs: number, fire: () => void): CancelTimer {
    const timer = { at: this.#now + delayMs, fire };
    this.#timers.push(timer);
    return () => {
      this.#timers = this.#timers.filter((each) => each !== timer);
    };
  }

  /** Advances time and fires due timers in order. Ties fire in the order they were set. */
  pass(ms: number): void {
    const until = this.#now + ms;
    for (;;) {
      const due = this.#timers.filter(({ at }) => at <= until).toSorted((a, b) => a.at - b.at)[0];
      if (!due) break;
      this.#timers = this.#timers.filter((each) => each !== due);
      this.#now = Math.max(this.#now, due.at);
      if (this.#now > this.#wokeAt) this.wakeUps++;
      this.#wokeAt = this.#now;
      due.fire();
    }
    this.#now = until;
  }

  /** Simulates a stalled process: time advances, and due timers fire late. */
  stall(ms: number): void {
    this.#now += ms;
  }
}
