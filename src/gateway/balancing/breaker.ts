// A circuit breaker that pauses calls to a replica after connections to it have failed (G6). When the pause is over,
// one trial call is sent to the replica.

import { limits } from "../../protocol/limits.ts";

export class Breaker {
  #failures = 0;
  #pauseMs: number = limits.breakerMs;
  #pausedUntil = -Infinity;
  #isOnProbation = false;

  allows(now: number): boolean {
    return now >= this.#pausedUntil;
  }

  /**
   * Called when a call is sent to the replica. After a pause, other calls are kept away until this trial call has a
   * result.
   */
  used(now: number): void {
    if (this.#failures < limits.breakerFailuresMax) return;
    this.#isOnProbation = true;
    this.#pausedUntil = now + this.#pauseMs;
  }

  /** Calls that were under way when a pause began fail too, but only a failed trial doubles the pause. */
  failed(now: number): void {
    if (this.#isOnProbation) this.#pauseMs = Math.min(2 * this.#pauseMs, limits.breakerMaxMs);
    else if (++this.#failures !== limits.breakerFailuresMax) return;
    this.#isOnProbation = false;
    this.#pausedUntil = now + this.#pauseMs;
  }

  worked(): void {
    if (this.#failures === 0) return;
    this.#failures = 0;
    this.#pauseMs = limits.breakerMs;
    this.#pausedUntil = -Infinity;
    this.#isOnProbation = false;
  }
}
