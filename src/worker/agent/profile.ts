// Decides how many attempts a slot gets at once: about 10 ms of work, by measured run time.
//
// Long or unmeasured tasks go one at a time, so nothing waits behind them while another slot is free. Short
// tasks go in batches, because each handoff between processes costs 50 µs.

import { limits } from "../../protocol/limits.ts";
import type { OutcomeItem } from "../../protocol/outcome-block.ts";

const busyMicros = 10_000;
/** The slot's own cost per attempt, for parsing the input and writing the outcome. */
const overheadMicros = 4;
/** One block in progress and one queued. */
const depthMax = 2 * limits.blockTasksMax;

export class Profile {
  #meanMicros: number | undefined;
  /** Doubles with every batch of outcomes: the first few runs may not be typical. */
  #ceiling = 1;

  /** Attempts that a slot may have, the running one included. */
  get depth(): number {
    if (this.#meanMicros === undefined) return 1;
    const fitting = Math.floor(busyMicros / (this.#meanMicros + overheadMicros));
    return Math.max(1, Math.min(this.#ceiling, fitting));
  }

  measured(items: readonly OutcomeItem[]): void {
    if (items.length === 0) return;
    let sum = 0;
    for (const item of items) sum += item.micros;
    const mean = sum / items.length;
    this.#meanMicros =
      this.#meanMicros === undefined ? mean : this.#meanMicros + (mean - this.#meanMicros) * 0.3;
    this.#ceiling = Math.min(depthMax, this.#ceiling * 2);
  }

  /** Records that an attempt has already taken this long and is still running. */
  slow(micros: number): void {
    this.#meanMicros = Math.max(this.#meanMicros ?? 0, micros);
    this.#ceiling = 1;
  }
}
