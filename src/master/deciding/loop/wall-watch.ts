// Decides how far a leader trusts a wall clock that has run ahead of cluster time (T1). The clock may be ahead because
// the cluster was off or the machine slept, or because it is briefly wrong. Only a real gain persists, so a gain is
// trusted once the clock has been steady. Deletions wait a day for that (lib/conservative-clock.ts), but a delayed job
// must not be that late.

import type { Clock } from "../../../lib/clock.ts";
import { limits } from "../../../protocol/limits.ts";

/** Some time has passed before every start, so the gain of a short outage is trusted after a quarter of its length. */
const gainPerMsRun = 4;

export class WallWatch {
  readonly #clock: Pick<Clock, "now" | "wall">;
  /** The wall clock minus the monotonic clock, at the last reading. */
  #offset: number;
  /** The monotonic time of the start, or of the reading that found the last jump. */
  #steadySince: number;
  #hasJumped = false;

  constructor(clock: Pick<Clock, "now" | "wall">) {
    this.#clock = clock;
    this.#steadySince = clock.now();
    this.#offset = clock.wall() - this.#steadySince;
  }

  /** Takes the clock's reading for this turn, and returns the largest gain that is trusted. */
  gainMax(wall: number): number {
    const now = this.#clock.now();
    if (Math.abs(wall - now - this.#offset) > limits.clockSkewMs) {
      this.#steadySince = now;
      this.#hasJumped = true;
    }
    this.#offset = wall - now;
    const steadyMs = now - this.#steadySince;
    if (steadyMs >= limits.clockSteadyMs) return Infinity;
    return this.#hasJumped ? 0 : steadyMs * gainPerMsRun;
  }
}

/** How long a leader may sleep if the next wait ends in `ms` by the wall clock. No timer notices a jump. */
export function wallPollMs(ms: number): number {
  return ms <= 0 ? 500 : Math.min(ms, 5_000);
}
