// Remembers the waits of attempts that involve a held key or an undo, and refuses the one that closes a cycle (F14).
//
// - The waits are only in this master's memory. Their clients repeat them, so a new leader soon learns them again.
// - Nobody reports that a wait was abandoned. So a cycle is at first only suspected, and counts once all its other
//   waits have been repeated.
// - A wait is compared only with older ones, so each cycle has one victim.

import type { Refusal } from "../../core/refusal.ts";
import {
  involvesKeyOrUndo,
  jobsNeededBy,
  refuseDeadlock,
} from "../../core/settling/endless-waits.ts";
import { jobsAbove } from "../../core/settling/settled.ts";
import type { Job, State } from "../../core/state.ts";

/** Its times count this master's checks. */
interface Wait {
  readonly awaited: number;
  readonly firstAt: number;
  lastAt: number;
  suspectedAt?: number | undefined;
  /** The waiter's number of attempts at the last check. */
  attempts?: number;
}

const checksPerPrune = 1_000;

export class WatchedWaits {
  /** By the numbers of the waiting job and of the awaited one. */
  readonly #waits = new Map<number, Map<number, Wait>>();
  #awaited = new Set<number>();
  #checks = 0;

  /** Records a wait or its repeat, if it could be part of a deadlock. */
  report(state: State, from: number, to: number): Refusal | "watched" | undefined {
    if (state.heldKeys.size === 0 && state.predecessors.size === 0) return undefined;
    const [waiter, awaited] = [state.jobs.get(from), state.jobs.get(to)];
    if (waiter?.ended !== "" || awaited?.ended !== "" || waiter.spec.serves) return undefined;
    const now = ++this.#checks;
    if (now % checksPerPrune === 0) this.#prune(state);
    const own = this.#waits.get(from) ?? new Map<number, Wait>();
    const wait: Wait = own.get(to) ?? { awaited: to, firstAt: now, lastAt: now };
    const needed = jobsNeededBy(state, awaited, (job) => this.#olderWaits(job, wait, 0));
    if (![waiter, ...needed].some((job) => this.#isInvolved(state, job))) return undefined;
    this.#waits.set(from, own.set(to, wait));
    this.#awaited.add(to);
    // The other waits may have ended between two attempts.
    if (wait.attempts !== waiter.attempts) wait.suspectedAt = undefined;
    wait.attempts = waiter.attempts;
    const since = needed.has(waiter) ? (wait.suspectedAt ?? now) : undefined;
    wait.lastAt = now;
    wait.suspectedAt = since;
    if (since === undefined) return "watched";
    const confirmed = jobsNeededBy(state, awaited, (job) => this.#olderWaits(job, wait, since));
    if (!confirmed.has(waiter)) return "watched";
    own.delete(to);
    return refuseDeadlock(waiter, awaited);
  }

  *#olderWaits({ number }: Job, than: Wait, repeatedSince: number): Generator<number> {
    for (const { awaited, firstAt, lastAt } of this.#waits.get(number)?.values() ?? [])
      if (firstAt < than.firstAt && lastAt > repeatedSince) yield awaited;
  }

  /** A job without a key may be a link between two jobs with one. */
  #isInvolved(state: State, job: Job): boolean {
    if (this.#waits.has(job.number) || involvesKeyOrUndo(state, job)) return true;
    return [job, ...jobsAbove(state, job.spec)].some(({ number }) => this.#awaited.has(number));
  }

  #prune({ jobs }: State): void {
    this.#awaited = new Set();
    for (const [from, own] of this.#waits) {
      for (const to of own.keys()) {
        if (jobs.get(from)?.ended === "" && jobs.get(to)?.ended === "") this.#awaited.add(to);
        else own.delete(to);
      }
      if (own.size === 0) this.#waits.delete(from);
    }
  }
}
