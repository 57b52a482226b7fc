// The attempts that have run, and whose results are not secured yet. The worker lists them in its load report. While
// the store is failing, the leader responds with a `lend` order, which marks the attempt as stalled (O15).

import { type AttemptRange, copyingMax, type WorkerLoad } from "../../protocol/messages.ts";
import type { SlotAttempt } from "../slots/executor.ts";
import { isIn, type Lane } from "./lane.ts";

export class WaitingResults {
  readonly #copying = new Map<SlotAttempt, Lane>();
  readonly #stalled = new Map<SlotAttempt, Lane>();
  readonly #onNews: () => void;

  /** `onNews` is called when the leader should be notified before the next periodic load report. */
  constructor(onNews: () => void) {
    this.#onNews = onNews;
  }

  add(given: SlotAttempt, lane: Lane): void {
    if (this.#stalled.has(given)) return;
    this.#copying.set(given, lane);
    if (this.#stalled.size > 0) this.#onNews();
  }

  ended(outcomes: readonly { readonly given: SlotAttempt }[]): void {
    if (this.#copying.size + this.#stalled.size === 0) return;
    for (const { given } of outcomes) {
      this.#stall(given, false);
      this.#copying.delete(given);
    }
  }

  /**
   * An order that wakes the attempt refers to its wait for a child, so the attempt is listed in the load report again.
   */
  lend(ranges: readonly AttemptRange[], on: boolean): void {
    for (const given of (on ? this.#copying : this.#stalled).keys()) {
      if (ranges.some((range) => isIn(range, given))) this.#stall(given, on);
    }
    if (this.#stalled.size > 0 && this.#copying.size > 0) this.#onNews();
  }

  wakeAll(): void {
    for (const given of this.#stalled.keys()) this.#stall(given, false);
  }

  #stall(given: SlotAttempt, on: boolean): void {
    const [from, to] = on ? [this.#copying, this.#stalled] : [this.#stalled, this.#copying];
    const lane = from.get(given);
    if (!lane) return;
    from.delete(given);
    to.set(given, lane);
    lane.stall(given, on);
  }

  get load(): Pick<WorkerLoad, "copying"> {
    if (this.#copying.size === 0) return {};
    const some = [...this.#copying.keys()].slice(0, copyingMax);
    return { copying: some.map(({ job, task, attempt }) => ({ job: job.number, task, attempt })) };
  }
}
