// The attempts that wait in a slot that runs one at a time.
//
// An attempt's object is created only when it is next. If it waited among thousands, it would move to V8's old
// generation, and keep its context alive until a full collection, long after its end.

import type { SlotGive, SlotJob } from "../common/wire.ts";
import { attemptsIn, type RunnerAttempt } from "./slot-attempt.ts";

/** The remaining attempts of one message, numbered `from` to `to - 1`. */
interface Given {
  readonly attempts: Iterator<RunnerAttempt, void>;
  from: number;
  readonly to: number;
}

export class AttemptQueue {
  #first: RunnerAttempt | undefined;
  readonly #given: Given[] = [];
  /** The numbers in `#given` that are to be skipped. */
  readonly #removed = new Set<number>();

  /** Undefined if the queue is empty. */
  get first(): RunnerAttempt | undefined {
    return this.#first;
  }

  /** `told` is the last `job` message. */
  push(message: SlotGive, told: SlotJob | undefined): void {
    const { first, tasks } = message;
    const attempts = attemptsIn(message, told);
    this.#given.push({ attempts, from: first, to: first + tasks.length });
    this.#first ??= this.#read();
  }

  shift(): void {
    this.#first = this.#read();
  }

  /** Returns whether the attempt was in the queue. */
  remove(seq: number): boolean {
    if (seq === this.#first?.seq) {
      this.shift();
      return true;
    }
    const isGiven = this.#given.some(({ from, to }) => from <= seq && seq < to);
    if (!isGiven || this.#removed.has(seq)) return false;
    this.#removed.add(seq);
    return true;
  }

  #read(): RunnerAttempt | undefined {
    for (let given = this.#given[0]; given; given = this.#given[0]) {
      const { done, value } = given.attempts.next();
      given.from++;
      if (done) this.#given.shift();
      else if (!this.#removed.delete(value.seq)) return value;
    }
    return undefined;
  }
}
