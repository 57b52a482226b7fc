// Virtual time for one run. Each timer fires in a task of its own, so microtasks and ticks behave as they really do.

import { setImmediate } from "node:timers/promises";

interface Timer {
  readonly at: number;
  fire: (() => void) | undefined;
}

export class VirtualClock {
  now = 0;
  /** The number of the current task of the event loop. */
  task = 0;
  readonly #timers: Timer[] = [];

  /** Returns a function that cancels the timer. */
  after(ms: number, fire: () => void): () => void {
    const timer: Timer = { at: this.now + ms, fire };
    this.#timers.splice(this.#timers.findLastIndex(({ at }) => at <= timer.at) + 1, 0, timer);
    return () => void (timer.fire = undefined);
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve));
  }

  /** Returns when `isDone` holds, or when nothing is left to happen. */
  async run(isDone: () => boolean): Promise<void> {
    for (await setImmediate(); !isDone(); await setImmediate()) {
      let timer = this.#timers.shift();
      while (timer && !timer.fire) timer = this.#timers.shift();
      if (!timer) return;
      this.now = timer.at;
      this.task++;
      timer.fire?.();
    }
  }
}
