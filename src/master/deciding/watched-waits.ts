// Remembers which jobs each running attempt is waiting for, apart from its children, and refuses the wait that closes
// a cycle through a held key or an undo (F14).
//
// - The waits are only in this master's memory. Their clients repeat them, so a new leader soon learns them again.
// - A wait ends with its attempt or its job, or when its client withdraws it.
// - A withdrawal may be lost, and older clients send none. So a cycle is at first only suspected, and counts once all
//   its other waits have been repeated.
// - A wait is compared only with older ones, so each cycle has one victim.

import { attemptOf, stateOf } from "../../core/columns.ts";
import { isPacked } from "../../core/packing/scanned.ts";
import type { Refusal } from "../../core/refusal.ts";
import {
  involvesKeyOrUndo,
  jobsNeededBy,
  refuseDeadlock,
} from "../../core/settling/endless-waits.ts";
import { jobsAbove } from "../../core/settling/settled.ts";
import type { Job, State } from "../../core/state.ts";
import { taskState } from "../../protocol/model.ts";

/** Older clients name only the job. That stands for the current attempt of its first task. */
export interface Waiter {
  readonly job: number;
  readonly task?: number | undefined;
  readonly attempt?: number | undefined;
}

interface WaitingAttempt {
  readonly job: number;
  readonly task: number;
  readonly attempt: number;
  /** By the number of the awaited job. A wait has a watch once it could be part of a deadlock. */
  readonly awaited: Map<number, Watch | undefined>;
}

/** Its times count this master's checks. */
interface Watch {
  readonly firstAt: number;
  lastAt: number;
  suspectedAt?: number | undefined;
}

const checksPerPrune = 1_000;

export class WatchedWaits {
  readonly #state: () => State;
  /** By job and task. */
  readonly #attempts = new Map<number, Map<number, WaitingAttempt>>();
  /** The jobs at either end of a watched wait. */
  #watching = new Set<number>();
  #watched = new Set<number>();
  #checks = 0;

  constructor(state: () => State) {
    this.#state = state;
  }

  /** The unfinished jobs that the task's current attempt is waiting for. */
  *awaitedBy(job: number, task: number): Iterable<number> {
    const waiting = this.#attempts.get(job)?.get(task);
    if (waiting && this.#refresh(waiting)) yield* waiting.awaited.keys();
  }

  /** Records a wait or its repeat. */
  note(waiter: Waiter, to: number): void {
    this.#record(waiter, to);
  }

  /** Does the same, and also checks whether the wait is part of a deadlock or could become so. */
  report(waiter: Waiter, to: number): Refusal | "watched" | undefined {
    const waiting = this.#record(waiter, to);
    return waiting && this.#watch(waiting, to);
  }

  withdraw({ job, task = 0, attempt }: Waiter, to: number): void {
    const waiting = this.#attempts.get(job)?.get(task);
    if (waiting && waiting.attempt === (attempt ?? waiting.attempt)) waiting.awaited.delete(to);
  }

  /** Call this when the term ends, because withdrawals then go to another master. */
  clear(): void {
    this.#attempts.clear();
    this.#prune();
  }

  #record({ job, task = 0, attempt: named }: Waiter, to: number): WaitingAttempt | undefined {
    if (++this.#checks % checksPerPrune === 0) this.#prune();
    const attempt = runningAttempt(this.#state(), job, task);
    if (attempt === undefined || attempt !== (named ?? attempt)) return undefined;
    if (!isUnfinished(this.#state(), to)) return undefined;
    const tasks = this.#attempts.get(job) ?? new Map<number, WaitingAttempt>();
    const known = tasks.get(task);
    const waiting = known?.attempt === attempt ? known : { job, task, attempt, awaited: new Map() };
    this.#attempts.set(job, tasks.set(task, waiting));
    if (!waiting.awaited.has(to)) waiting.awaited.set(to, undefined);
    return waiting;
  }

  #watch(waiting: WaitingAttempt, to: number): Refusal | "watched" | undefined {
    const state = this.#state();
    if (state.heldKeys.size === 0 && state.predecessors.size === 0) return undefined;
    const [waiter, awaited] = [state.jobs.get(waiting.job), state.jobs.get(to)];
    if (!waiter || !awaited) return undefined;
    const now = this.#checks;
    const watch = waiting.awaited.get(to) ?? { firstAt: now, lastAt: now };
    const needed = jobsNeededBy(state, awaited, (job) => this.#olderWaits(job, watch, 0));
    if (![waiter, ...needed].some((job) => this.#isInvolved(job))) return undefined;
    waiting.awaited.set(to, watch);
    this.#watching.add(waiting.job);
    this.#watched.add(to);
    const since = needed.has(waiter) ? (watch.suspectedAt ?? now) : undefined;
    watch.lastAt = now;
    watch.suspectedAt = since;
    if (since === undefined) return "watched";
    const confirmed = jobsNeededBy(state, awaited, (job) => this.#olderWaits(job, watch, since));
    if (!confirmed.has(waiter)) return "watched";
    waiting.awaited.delete(to);
    return refuseDeadlock(waiter, awaited);
  }

  *#olderWaits({ number }: Job, than: Watch, repeatedSince: number): Generator<number> {
    for (const { awaited } of this.#attempts.get(number)?.values() ?? []) {
      for (const [to, watch] of awaited)
        if (watch && watch.firstAt < than.firstAt && watch.lastAt > repeatedSince) yield to;
    }
  }

  /** A job without a key may be a link between two jobs with one. */
  #isInvolved(job: Job): boolean {
    const state = this.#state();
    if (this.#watching.has(job.number) || involvesKeyOrUndo(state, job)) return true;
    return [job, ...jobsAbove(state, job.spec)].some(({ number }) => this.#watched.has(number));
  }

  /** Drops the attempt's waits that have ended, and returns whether any is left. */
  #refresh({ job, task, attempt, awaited }: WaitingAttempt): boolean {
    const state = this.#state();
    if (runningAttempt(state, job, task) !== attempt) awaited.clear();
    for (const to of awaited.keys()) if (!isUnfinished(state, to)) awaited.delete(to);
    if (awaited.size > 0) return true;
    const tasks = this.#attempts.get(job);
    if (tasks?.delete(task) && tasks.size === 0) this.#attempts.delete(job);
    return false;
  }

  #prune(): void {
    this.#watching = new Set();
    this.#watched = new Set();
    for (const tasks of this.#attempts.values()) {
      for (const waiting of tasks.values()) {
        if (!this.#refresh(waiting)) continue;
        for (const [to, watch] of waiting.awaited) {
          if (!watch) continue;
          this.#watching.add(waiting.job);
          this.#watched.add(to);
        }
      }
    }
  }
}

/** A replica blocks nothing, so its waits are of no interest. */
function runningAttempt({ jobs }: State, number: number, task: number): number | undefined {
  const job = jobs.peek(number);
  if (!job || isPacked(job) || job.spec.serves || task >= job.tasks.count) return undefined;
  return stateOf(job.tasks, task) === taskState.assigned ? attemptOf(job.tasks, task) : undefined;
}

function isUnfinished({ jobs }: State, number: number): boolean {
  const job = jobs.peek(number);
  return job !== undefined && (isPacked(job) || job.ended === "");
}
