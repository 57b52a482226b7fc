// The clock of one slot. It stands still while the slot's inspector is open and its event loop does not respond, so a
// breakpoint counts toward no timeout (H6). An open inspector alone changes nothing.

import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { inspectorHeartbeatMs } from "../common/wire.ts";

/** This is below `limits.blockedMs`, so a slot at a breakpoint is not treated as blocked and replaced. */
const silenceMs = 2 * inspectorHeartbeatMs;

export class PausingClock implements Clock {
  readonly #real: Clock;
  /** The real time at which this clock stops, unless the slot responds. */
  #stopsAt = Infinity;
  #pausedMs = 0;

  constructor(real: Clock) {
    this.#real = real;
  }

  /** Call this for each `inspector` message. */
  readonly heard = (isOpen: boolean): void => {
    const now = this.#real.now();
    this.#pausedMs += Math.max(0, now - this.#stopsAt);
    this.#stopsAt = isOpen ? now + silenceMs : Infinity;
  };

  now(): number {
    return Math.min(this.#real.now(), this.#stopsAt) - this.#pausedMs;
  }

  wall(): number {
    return this.#real.wall();
  }

  after(delayMs: number, fire: () => void): CancelTimer {
    const dueAt = this.now() + delayMs;
    const pausedBefore = this.#pausedMs;
    const check = (): void => {
      const isPaused = this.#real.now() > this.#stopsAt;
      const leftMs = isPaused || this.#pausedMs > pausedBefore ? dueAt - this.now() : 0;
      if (leftMs <= 0) fire();
      else cancel = this.#real.after(Math.max(leftMs, isPaused ? inspectorHeartbeatMs : 1), check);
    };
    let cancel = this.#real.after(delayMs, check);
    return () => cancel();
  }
}
