// Tracks this worker's resources and how much of them is in use, in thousandths.
//
// `used` counts slots that have attempts, without the cpu and memory that sleeping attempts lend (F5). It
// exceeds the capacity only when an attempt wakes or borrows (F15). No new attempt fits until it is within the capacity
// again.
//
// `warm` counts idle slots and reserves nothing. An idle process still holds memory, so the pool stops idle
// slots before a new slot makes used + warm exceed the capacity.

import type { Amounts } from "../../protocol/model.ts";

export type NeedList = readonly (readonly [name: string, amount: number])[];

export function needList(amounts: Amounts): NeedList {
  return Object.entries(amounts).filter(([, amount]) => amount > 0);
}

const isLent = ([name]: NeedList[number]): boolean => name === "cpu" || name === "memory";
const isKept = (need: NeedList[number]): boolean => !isLent(need);

export class WorkerResources {
  readonly #capacity: ReadonlyMap<string, number>;
  readonly #used = new Map<string, number>();
  readonly #warm = new Map<string, number>();
  /** The part of `used` that sleeping attempts keep. */
  readonly #kept = new Map<string, number>();
  #isOverdrawn = false;

  constructor(capacity: Amounts) {
    this.#capacity = new Map(Object.entries(capacity));
  }

  capacityOf(name: string): number {
    return this.#capacity.get(name) ?? 0;
  }

  /** Whether more is in use than the worker has. */
  get isOverdrawn(): boolean {
    return this.#isOverdrawn;
  }

  /** Why these needs can never be met here; undefined when they can. */
  lacks(needs: NeedList): string | undefined {
    for (const [name, amount] of needs) {
      const capacity = this.#capacity.get(name);
      if (capacity === undefined) return `this worker has no ${name}`;
      if (amount > capacity)
        return `this worker has ${capacity} of ${name}, but the task needs ${amount}`;
    }
    return undefined;
  }

  /** How many attempts with these needs fit on an empty worker, at most `max`. */
  copies(needs: NeedList, max: number): number {
    let copies = max;
    for (const [name, amount] of needs) {
      copies = Math.min(copies, Math.floor((this.#capacity.get(name) ?? 0) / amount));
    }
    return Math.max(1, copies);
  }

  fits(needs: NeedList): boolean {
    if (this.#isOverdrawn) return false;
    return needs.every(
      ([name, amount]) => (this.#used.get(name) ?? 0) + amount <= (this.#capacity.get(name) ?? 0),
    );
  }

  /** Whether the needs fit without stopping an idle slot. */
  fitsBesideWarm(needs: NeedList): boolean {
    return needs.every(
      ([name, amount]) =>
        (this.#used.get(name) ?? 0) + (this.#warm.get(name) ?? 0) + amount <=
        (this.#capacity.get(name) ?? 0),
    );
  }

  /** Whether the needs can fit while the sleeping attempts keep the amounts that they cannot lend. */
  fitsBesideSleepers(needs: NeedList): boolean {
    return needs.every(
      ([name, amount]) => (this.#kept.get(name) ?? 0) + amount <= this.capacityOf(name),
    );
  }

  take(needs: NeedList): void {
    if (!this.fits(needs)) throw new Error("tried to reserve more than is free");
    add(this.#used, needs, 1);
  }

  /** Whether the amounts that cannot be lent are free. */
  fitsOnLoan(needs: NeedList): boolean {
    return needs
      .filter(isKept)
      .every(([name, amount]) => (this.#used.get(name) ?? 0) + amount <= this.capacityOf(name));
  }

  borrow(needs: NeedList): void {
    add(this.#used, needs, 1);
    this.#noteOverdraft();
  }

  release(needs: NeedList): void {
    add(this.#used, needs, -1);
    if (this.#isOverdrawn) this.#noteOverdraft();
  }

  lend(needs: NeedList): void {
    add(this.#kept, needs.filter(isKept), 1);
    this.release(needs.filter(isLent));
  }

  takeBack(needs: NeedList): void {
    add(this.#kept, needs.filter(isKept), -1);
    add(this.#used, needs.filter(isLent), 1);
    this.#noteOverdraft();
  }

  #noteOverdraft(): void {
    this.#isOverdrawn = [...this.#used].some(([name, used]) => used > this.capacityOf(name));
  }

  warm(needs: NeedList): void {
    add(this.#warm, needs, 1);
  }

  cool(needs: NeedList): void {
    add(this.#warm, needs, -1);
  }

  get used(): ReadonlyMap<string, number> {
    return this.#used;
  }
}

function add(counters: Map<string, number>, needs: NeedList, sign: 1 | -1): void {
  for (const [name, amount] of needs) {
    const sum = (counters.get(name) ?? 0) + sign * amount;
    if (sum < 0) throw new Error(`more ${name} was released than reserved`);
    counters.set(name, sum);
  }
}
