// Orders open calls by the records that end them. A turn asks for the first, and must not scan thousands of parallel calls.

import type { Call } from "./step-call.ts";
import type { StepLog } from "./step-log.ts";

/** A call with an outcome, and the number of the record that orders it. */
export interface EndedCall {
  readonly call: Call;
  readonly n: number;
  /** It is an inserted call, which is delivered before the outcomes that were recorded earlier. */
  readonly isEarly?: true;
}

export class OutcomeQueue {
  readonly #log: StepLog;
  readonly #waiting: ReadonlySet<Call>;
  /** The calls whose records have not been looked up yet, and those that had no record among the first `#count`. */
  #unchecked: Call[] = [];
  #unended: Call[] = [];
  #count = 0;
  #ended: EndedCall[] = [];

  /** A call leaves the queue when it has left `waiting`. */
  constructor(log: StepLog, waiting: ReadonlySet<Call>) {
    this.#log = log;
    this.#waiting = waiting;
  }

  /** The number of outcomes that `first` has found, and that it has not seen settle. */
  get size(): number {
    return this.#ended.length;
  }

  get first(): EndedCall | undefined {
    while (this.#ended[0] && !this.#waiting.has(this.#ended[0].call)) this.#ended.shift();
    if (this.#count < this.#log.count) {
      this.#count = this.#log.count;
      this.#unchecked = this.#unchecked.concat(this.#unended);
      this.#unended = [];
    }
    if (this.#unchecked.length > 0) {
      for (const call of this.#unchecked) if (this.#waiting.has(call)) this.#check(call);
      this.#unchecked = [];
    }
    return this.#ended[0];
  }

  add(call: Call): void {
    this.#unchecked.push(call);
  }

  clear(): void {
    [this.#unchecked, this.#unended, this.#ended] = [[], [], []];
  }

  #check(call: Call): void {
    const n = (call.position ??= this.#log.positionOf(call.request.type, call.name));
    if (n === undefined) return void this.#unended.push(call);
    const ended = { call, n };
    let [low, high] = [0, this.#ended.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (precedes(ended, this.#ended[middle])) high = middle;
      else low = middle + 1;
    }
    if (low === this.#ended.length) this.#ended.push(ended);
    else this.#ended.splice(low, 0, ended);
  }
}

/** The calls that a deploy has moved may share a position. */
function precedes(one: EndedCall, other: EndedCall | undefined): boolean {
  return !other || (one.n - other.n || (one.call.rank ?? 0) - (other.call.rank ?? 0)) < 0;
}
