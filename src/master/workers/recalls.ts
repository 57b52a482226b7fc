// Tracks recalls, and work that workers returned without one. Nothing here outlives the leader's term.
//
// - A worker with an unanswered recall gets no second one until the first expires.
// - A worker that returns work unasked rests for a while. It may be leaving, its spool may be full, or its
//   slots may be failing. If the work were resent at once it would bounce back, at the cost of two batches
//   each time.

import type { Clock } from "../../lib/clock.ts";
import { limits } from "../../protocol/limits.ts";

/** An unanswered recall is forgotten after this. */
const recallMs = 500;
/** Work returned this soon after a recall counts as recalled, because slots release it gradually. */
const askedMs = 5_000;
const nobody: ReadonlySet<number> = new Set();

export class Recalls {
  readonly #clock: Clock;
  readonly #open = new Map<number, number>();
  readonly #askedAt = new Map<number, number>();
  readonly #restsSince = new Map<number, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The workers with an unanswered recall. */
  recalling(): ReadonlySet<number> {
    if (this.#open.size === 0) return nobody;
    const now = this.#clock.now();
    for (const [worker, since] of this.#open) {
      if (now - since > recallMs) this.#open.delete(worker);
    }
    return new Set(this.#open.keys());
  }

  /** The workers that get no tasks for now. */
  resting(): ReadonlySet<number> {
    if (this.#restsSince.size === 0) return nobody;
    this.restIsOver();
    return new Set(this.#restsSince.keys());
  }

  get isAnyResting(): boolean {
    return this.#restsSince.size > 0;
  }

  /** Whether any worker's rest has ended since the last call. */
  restIsOver(): boolean {
    const { size } = this.#restsSince;
    const now = this.#clock.now();
    for (const [worker, since] of this.#restsSince) {
      if (now - since >= limits.returnedRestMs) this.#restsSince.delete(worker);
    }
    return this.#restsSince.size < size;
  }

  asked(worker: number): void {
    this.#open.set(worker, this.#clock.now());
    this.#askedAt.set(worker, this.#clock.now());
  }

  returned(worker: number): void {
    this.#open.delete(worker);
    const now = this.#clock.now();
    if (now - (this.#askedAt.get(worker) ?? -Infinity) <= askedMs) return;
    this.#restsSince.set(worker, now);
  }

  /** Gives a worker a fresh start when it registers. */
  forget(worker: number): void {
    this.#open.delete(worker);
    this.#restsSince.delete(worker);
  }

  clear(): void {
    this.#open.clear();
    this.#askedAt.clear();
    this.#restsSince.clear();
  }
}
