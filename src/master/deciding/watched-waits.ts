// Remembers which jobs each running attempt is waiting for, apart from its children. Placement lends the attempt's
// place to them (F15). This file also refuses the wait that closes a cycle through a held key or an undo (F14).
//
// - The waits are only in this master's memory. Their clients repeat them, so a new leader soon learns them again.
// - A wait ends with its attempt or its job, or when its client withdraws it.
// - A withdrawal may be lost, and older clients send none. So a cycle is at first only suspected, and counts once all
//   its other waits have been repeated.
// - A wait is compared only with older ones, so each cycle has one victim.

import { attemptOf, stateOf } from "../../core/columns.ts";
import type { AttemptName } from "../../core/flows/flow.ts";
import type { StartedAttempt } from "../../core/workers/worker.ts";
import { isPacked } from "../../core/packing/scanned.ts";
import type { AttemptWaits, WaitingAttempt as Lender } from "../../core/placement/borrow.ts";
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

interface WaitingAttempt extends Lender {
  /** By the number of the awaited job. A wait has a watch once it could be part of a deadlock. */
  readonly awaited: Map<number, Watch | undefined>;
}

/** Its times count this master's checks. */
interface Watch {
  readonly firstAt: number;
  lastAt: number;
  suspectedAt?: number | undefined;
}

export interface WaitPorts {
  readonly isStarted: (worker: number, attempt: StartedAttempt) => boolean;
  /** Placement may now have something to do. */
  readonly onReport: () => void;
}

const checksPerPrune = 1_000;

export class WatchedWaits implements AttemptWaits {
  readonly recalling = new Set<Lender>();
  readonly #state: () => State;
  readonly #ports: WaitPorts;
  /** By job and task. */
  readonly #attempts = new Map<number, Map<number, WaitingAttempt>>();
  /** The same attempts, in the order in which placement gets them. Those in `#reported` go first. */
  readonly #rotation = new Set<WaitingAttempt>();
  readonly #reported = new Set<WaitingAttempt>();
  /** How many of the rotation placement has not seen since the batch with this index. */
  #unseen = { count: 0, index: 0 };
  /** The jobs at either end of a watched wait. */
  #watching = new Set<number>();
  #watched = new Set<number>();
  #checks = 0;

  constructor(state: () => State, ports: WaitPorts) {
    this.#state = state;
    this.#ports = ports;
  }

  /** The unfinished jobs that the task's current attempt is waiting for. */
  *awaitedBy(job: number, task: number): Iterable<number> {
    const waiting = this.#attempts.get(job)?.get(task);
    if (!waiting || !this.#isWaiting(waiting)) return;
    for (const to of waiting.awaited.keys()) if (isUnfinished(this.#state(), to)) yield to;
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
    for (const all of [this.#attempts, this.#rotation, this.#reported, this.recalling]) all.clear();
    this.#prune();
  }

  // ── for placement ──────────────────────────────────────────────────────────────────────

  unlessEmpty(): this | undefined {
    return this.#rotation.size > 0 ? this : undefined;
  }

  get hasMore(): boolean {
    return this.#reported.size + this.#unseen.count > 0;
  }

  take(count: number): WaitingAttempt[] {
    const { index } = this.#state();
    if (index !== this.#unseen.index) this.#unseen = { count: this.#rotation.size, index };
    const taken = new Set(takeFirst(this.#reported, count / 2));
    const next = takeFirst(this.#rotation, count - taken.size);
    this.#unseen.count = Math.max(0, this.#unseen.count - next.length);
    for (const waiting of next) {
      this.#rotation.add(waiting);
      taken.add(waiting);
    }
    return [...taken].filter((waiting) => this.#isWaiting(waiting));
  }

  isRunning({ job, task, attempt }: Lender): boolean {
    return runningAttempt(this.#state(), job, task) === attempt;
  }

  waitingTasks(job: number): number[] {
    const all = [...(this.#attempts.get(job)?.values() ?? [])];
    return all.filter((waiting) => this.#isWaiting(waiting)).map(({ task }) => task);
  }

  hasStarted(worker: number, { job, task, attempt }: AttemptName): boolean {
    return this.#ports.isStarted(worker, [job, task, attempt]);
  }

  // ── recording and checking ─────────────────────────────────────────────────────────────

  #record({ job, task = 0, attempt: named }: Waiter, to: number): WaitingAttempt | undefined {
    if (++this.#checks % checksPerPrune === 0) this.#prune();
    const attempt = runningAttempt(this.#state(), job, task);
    if (attempt === undefined || attempt !== (named ?? attempt)) return undefined;
    if (!isUnfinished(this.#state(), to)) return undefined;
    const known = this.#attempts.get(job)?.get(task);
    if (known && known.attempt !== attempt) this.#forget(known);
    const tasks = this.#attempts.get(job) ?? new Map<number, WaitingAttempt>();
    const waiting = known?.attempt === attempt ? known : { job, task, attempt, awaited: new Map() };
    this.#attempts.set(job, tasks.set(task, waiting));
    if (!waiting.awaited.has(to)) waiting.awaited.set(to, undefined);
    this.#rotation.add(waiting);
    this.#reported.add(waiting);
    this.#ports.onReport();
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

  /** Forgets the attempt if not. It may await thousands of jobs, so this stops at the first unfinished one. */
  #isWaiting(waiting: WaitingAttempt): boolean {
    for (const to of this.isRunning(waiting) ? waiting.awaited.keys() : []) {
      if (isUnfinished(this.#state(), to)) return true;
      waiting.awaited.delete(to);
    }
    this.#forget(waiting);
    return false;
  }

  #forget(waiting: WaitingAttempt): void {
    for (const all of [this.#rotation, this.#reported, this.recalling]) all.delete(waiting);
    const tasks = this.#attempts.get(waiting.job);
    if (tasks?.delete(waiting.task) && tasks.size === 0) this.#attempts.delete(waiting.job);
  }

  #prune(): void {
    this.#watching = new Set();
    this.#watched = new Set();
    for (const waiting of this.#rotation) {
      if (!this.#isWaiting(waiting)) continue;
      for (const [to, watch] of waiting.awaited) {
        if (!isUnfinished(this.#state(), to)) waiting.awaited.delete(to);
        else if (watch) {
          this.#watching.add(waiting.job);
          this.#watched.add(to);
        }
      }
    }
  }
}

function takeFirst<T>(items: Set<T>, count: number): T[] {
  const first: T[] = [];
  for (const item of items) {
    if (first.length >= count) break;
    items.delete(item);
    first.push(item);
  }
  return first;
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
