// Limits how many chunks a peer sends at a time. Readers are served first come, first served.
//
// A request waits briefly before it is refused. If it were refused at once, a reader that has just finished a
// chunk would always be first to ask again, and the others would starve.
//
// This is not p-limit, which has no timeout for waiting and starts its work from promises. The simulation of a swarm
// runs this code synchronously on a fake clock.

import type { Clock } from "../../lib/clock.ts";
import { limits } from "../../protocol/limits.ts";

/** Releases a permit. A second call does nothing. */
export type Release = () => void;

export class Semaphore {
  readonly #clock: Clock;
  readonly #waiting = new Set<() => void>();
  #running = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `start` exactly once. It gets no argument if no permit became free in time. */
  take(start: (end?: Release) => void): void {
    if (this.#running < limits.chunkAnswersMax) return start(this.#begin());
    const cancel = this.#clock.after(limits.chunkQueueMs, () => {
      this.#waiting.delete(wake);
      start();
    });
    const wake = () => {
      cancel();
      this.#waiting.delete(wake);
      start(this.#begin());
    };
    this.#waiting.add(wake);
  }

  #begin(): Release {
    let isOver = false;
    this.#running++;
    return () => {
      if (isOver) return;
      isOver = true;
      this.#running--;
      const [next] = this.#waiting;
      next?.();
    };
  }
}
