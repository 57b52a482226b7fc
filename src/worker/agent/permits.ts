// The permits of a hosted worker's attempts (protocol/apps/permits.ts). The leader counts them in the same way. An
// attempt waits here if it was sent ahead, if the limit was lowered while its order was in transit, or if an attempt
// that the leader has abandoned is still running. It never blocks attempts that need a different kind of permit.

import { TransientMap } from "../../lib/transient-map.ts";
import { permitsFor } from "../../protocol/apps/permits.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import type { Hosted } from "../../protocol/model/workers.ts";

/** A count that exceeds the permits of any worker. */
const everyAttempt = 2 ** 30;
const noNeeds = { amounts: {}, required: {}, preferred: {} };

/**
 * Rewrites a job's descriptor so that the agent puts it into the hosted worker's single shared slot, and books no
 * resources.
 */
export function asHosted(job: JobDescriptor, app: string): JobDescriptor {
  const code = job.code.kind === "app" ? { kind: job.code.kind, app } : job.code;
  return { ...job, code, needs: noNeeds, perSlot: everyAttempt, depth: 0 };
}

export class PermitBookings<Attempt extends { readonly job: JobDescriptor }> {
  #limits: Hosted;
  /** The waiting attempts, grouped by permit key, in the order sent. */
  readonly #waiting = new TransientMap<string, Set<Attempt>>();
  /** The attempts that are awake, each with the key of its permit. */
  readonly #awake = new TransientMap<Attempt, string>();
  readonly #taken = new TransientMap<string, number>();

  constructor(limits: Hosted) {
    this.#limits = limits;
  }

  /** Running attempts continue, and count toward the new limits. */
  setLimits(limits: Hosted): void {
    const awake = [...this.#awake.keys()];
    const waiting = this.waiting();
    for (const attempt of [...awake, ...waiting]) this.free(attempt);
    this.#limits = limits;
    for (const attempt of awake) this.take(attempt);
    for (const attempt of waiting) this.add(attempt);
  }

  /** The attempt gets a permit from one of the next calls of `admit`. */
  add(attempt: Attempt): void {
    const { key } = this.#permitsOf(attempt);
    this.#waiting.set(key, (this.#waiting.get(key) ?? new Set<Attempt>()).add(attempt));
  }

  /** The attempts that have no permit yet. */
  waiting(): Attempt[] {
    return [...this.#waiting.values()].flatMap((waitQueue) => Array.from(waitQueue));
  }

  /** Hands out free permits in order. `onClosed` gets the attempts whose limit is 0, which could wait forever. */
  admit(onPlaced: (attempt: Attempt) => void, onClosed: (attempt: Attempt) => void): void {
    for (const [key, waitQueue] of this.#waiting) {
      for (const attempt of waitQueue) {
        const { limit } = this.#permitsOf(attempt);
        if (limit > 0 && (this.#taken.get(key) ?? 0) >= limit) break;
        waitQueue.delete(attempt);
        if (limit === 0) onClosed(attempt);
        else {
          this.take(attempt, key);
          onPlaced(attempt);
        }
      }
      if (waitQueue.size === 0) this.#waiting.delete(key);
    }
  }

  /** An attempt that wakes takes its permit even beyond the limit (F5). */
  take(attempt: Attempt, key = this.#permitsOf(attempt).key): void {
    this.#awake.set(attempt, key);
    this.#taken.set(key, (this.#taken.get(key) ?? 0) + 1);
  }

  /** Takes a permit beyond the limit of a queue (F15). Returns false for a task's limit, and for a limit of 0. */
  borrow(attempt: Attempt): boolean {
    const { of, key, limit } = this.#permitsOf(attempt);
    if (of === "task" || limit === 0) return false;
    this.take(attempt, key);
    return true;
  }

  /** Call this when an attempt ends or falls asleep. */
  free(attempt: Attempt): void {
    const key = this.#awake.get(attempt);
    if (key === undefined)
      return void this.#waiting.get(this.#permitsOf(attempt).key)?.delete(attempt);
    this.#awake.delete(attempt);
    const left = (this.#taken.get(key) ?? 0) - 1;
    if (left > 0) this.#taken.set(key, left);
    else this.#taken.delete(key);
  }

  #permitsOf({ job: { task, queue } }: Attempt) {
    return permitsFor(this.#limits, { task, queue });
  }
}
