// Decides when this process may send a duplicate to an address, so that duplicates cannot add to an overload (I15).
//
// A silent address gets one duplicate, however many calls are waiting, and further duplicates back off. A response shows
// that the master is not the cause of the silence, so the other calls may then replace their connections too.
//
// Calls never return budget, because workerd drops the timers and sockets of a finished request without notice.

import { jittered } from "./retry.ts";

/** The duplicates that may be open at an address that responds. */
const duplicatesMax = 32;
/** Behind a router, a later duplicate may reach another master. */
const backoffMsMax = 8_000;
/** The backoff begins again once no duplicate was needed for this long. */
const steadyMs = 20_000;

const budgets = new Map<string, DuplicateBudget>();

export function budgetOf(origin: string): DuplicateBudget {
  for (const [key, { isExpired }] of budgets) if (isExpired) budgets.delete(key);
  const budget = budgets.get(origin) ?? new DuplicateBudget();
  budgets.set(origin, budget);
  return budget;
}

/** Call this when a first try or a duplicate has ended within its time. */
export function noteResponse(origin: string, quietMs: number): void {
  budgets.get(origin)?.refill(quietMs);
}

export class DuplicateBudget {
  /** Until this time, only `#left` more duplicates may be sent. */
  #dueAt = performance.now();
  #left = 0;
  #silences = 0;
  #refilled: Promise<void> | undefined;
  #wake = () => {};

  /** Resolves at the next response of this address. */
  get refilled(): Promise<void> {
    return (this.#refilled ??= new Promise((resolve) => (this.#wake = resolve)));
  }

  get isExpired(): boolean {
    return Math.abs(performance.now() - this.#dueAt) > steadyMs;
  }

  /** Returns whether a duplicate may be sent now. */
  take(quietMs: number): boolean {
    const now = performance.now();
    if (now < this.#dueAt) {
      if (this.#left === 0) return false;
      this.#left--;
      return true;
    }
    this.#left = 0;
    this.#dueAt = now + jittered(Math.min(quietMs * 2 ** this.#silences++, backoffMsMax));
    return true;
  }

  refill(quietMs: number): void {
    this.#left = this.#silences > 0 ? duplicatesMax : Math.min(this.#left + 1, duplicatesMax);
    this.#silences = 0;
    this.#dueAt = performance.now() + Math.min(quietMs, backoffMsMax);
    this.#refilled = undefined;
    this.#wake();
  }
}
