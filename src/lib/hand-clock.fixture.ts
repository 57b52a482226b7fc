// A clock that only tests move.

import { EventEmitter, once } from "node:events";
import type { CancelTimer, Clock } from "./clock.ts";

export class HandClock implements Clock {
  /** The number of distinct times at which timers have fired. */
  wakeUps = 0;
  #wokeAt = -1;
  #now = 0;
  #timers: { readonly at: number; readonly delayMs: number; readonly fire: () => void }[] = [];
  readonly #timersSet = new EventEmitter().setMaxListeners(0);
  #wallStart: number;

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
    const timer = { at: this.#now + delayMs, delayMs, fire };
    this.#timers.push(timer);
    this.#timersSet.emit(String(delayMs));
    return () => {
      this.#timers = this.#timers.filter((each) => each !== timer);
    };
  }

  /** The number of pending timers that were set with this delay. */
  pending(delayMs: number): number {
    return this.#timers.filter((timer) => timer.delayMs === delayMs).length;
  }

  /** Resolves when the next timer with this delay is set. */
  async timerSet(delayMs: number): Promise<void> {
    await once(this.#timersSet, String(delayMs));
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

  /** Advances time at once, so that a periodic timer fires only one time. */
  jump(ms: number): void {
    this.stall(ms);
    this.pass(0);
  }

  /** Sets only the wall clock ahead, so no timer comes due. */
  skipWall(ms: number): void {
    this.#wallStart += ms;
  }

  /** Simulates a stalled process: time advances, and due timers fire late. */
  stall(ms: number): void {
    this.#now += ms;
  }
}
