// Remembers which jobs each running attempt is waiting for, apart from its children. Placement lends the attempt's
// permit to them (F15). This file also refuses the wait that closes a cycle through an ordered key or an undo (F14).
//
// - The waits are only in this master's memory. Their clients repeat them, so a new leader soon learns them again.
// - A wait ends with its attempt or its job, or when its client withdraws it.
// - A withdrawal may be lost, and the clients in old bundles send none. So a cycle is at first only suspected, and counts once all
//   its other waits have been repeated.
// - A wait is compared only with older ones, so each cycle has one victim.

import { attemptOf, stateOf } from "../../core/columns.ts";
import type { AttemptName } from "../../core/flows/flow.ts";
import type { StartedAttempt } from "../../core/workers/worker.ts";
import { isPacked } from "../../core/packing/scanned.ts";
import type { AttemptWaits, Lender, Wait } from "../../core/placement/attempt-waits.ts";
import type { Refusal } from "../../core/refusal.ts";
import {
  involvesKeyOrUndo,
  jobsNeededBy,
  refuseDeadlock,
} from "../../core/settling/endless-waits.ts";
import { jobsAbove } from "../../core/settling/settled.ts";
import type { Job, State } from "../../core/state.ts";
import { taskState } from "../../protocol/model.ts";

/** The clients in old bundles name only the job. That stands for the current attempt of its first task. */
export interface Waiter {
  readonly job: number;
  readonly task?: number | undefined;
  readonly attempt?: number | undefined;
}

interface WaitingAttempt extends Lender {
  /** By the number of the awaited job. */
  readonly awaited: Map<number, KnownWait>;
}

interface KnownWait extends Wait {
  readonly waiter: WaitingAttempt;
  /** A wait has a watch once it could be part of a deadlock. */
  watch?: Watch;
}

/** The times in a watch are logical: they count this master's checks. */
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
const nextTurnMs = 10;
/** A busy cluster changes all the time, so a pass over many waits is repeated only after this long for each of its turns. */
const passGapPerTurnMs = 100;
const passGapMaxMs = 5_000;

export class WatchedWaits implements AttemptWaits {
  readonly awaitingRecall = new Set<Wait>();
  readonly #state: () => State;
  readonly #ports: WaitPorts;
  /** By job and task. */
  readonly #attempts = new Map<number, Map<number, WaitingAttempt>>();
  /** Their waits, in the order in which placement gets them. Those in `#reported` go first. `take` drops ended ones. */
  readonly #rotation = new Set<KnownWait>();
  readonly #reported = new Set<KnownWait>();
  /** The latest pass over the rotation: the index at which it began, the waits left, and the earliest time for the next. */
  #pass = { index: 0, left: 0, nextAt: 0 };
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
    const wait = this.#record(waiter, to);
    return wait && this.#watch(wait);
  }

  withdraw({ job, task = 0, attempt }: Waiter, to: number): void {
    const waiting = this.#attempts.get(job)?.get(task);
    if (waiting && waiting.attempt === (attempt ?? waiting.attempt)) waiting.awaited.delete(to);
  }

  /** Call this when the term ends, because withdrawals then go to another master. */
  clear(): void {
    for (const all of [this.#attempts, this.#rotation, this.#reported, this.awaitingRecall])
      all.clear();
    this.#pass = { index: 0, left: 0, nextAt: 0 };
    this.#prune();
  }

  // ── for placement ──────────────────────────────────────────────────────────────────────

  ifAny(): this | undefined {
    return this.#rotation.size > 0 ? this : undefined;
  }

  take(count: number, time: number): Wait[] {
    const { index } = this.#state();
    if (this.#pass.left === 0 && index !== this.#pass.index && time >= this.#pass.nextAt) {
      const left = this.#rotation.size;
      const gapMs = Math.min(passGapMaxMs, Math.floor(left / count) * passGapPerTurnMs);
      this.#pass = { index, left, nextAt: time + gapMs };
    }
    const reported = takeFirst(this.#reported, count / 2);
    const next = takeFirst(this.#rotation, count - reported.length);
    this.#pass.left = Math.max(0, this.#pass.left - next.length);
    const current = next.filter((wait) => this.isCurrent(wait));
    for (const wait of current) this.#rotation.add(wait);
    if (this.#rotation.size === 0) this.clear();
    return [...new Set([...reported.filter((wait) => this.isCurrent(wait)), ...current])];
  }

  dueAt(time: number): number {
    const { index, left, nextAt } = this.#pass;
    if (this.#reported.size + left > 0) return time + nextTurnMs;
    const isUpToDate = index === this.#state().index || this.#rotation.size === 0;
    return isUpToDate ? Infinity : Math.max(nextAt, time + nextTurnMs);
  }

  isCurrent(wait: Wait): boolean {
    const { waiter, to } = wait;
    if (waiter.awaited.get(to) !== wait) return false;
    return this.#isRunning(waiter) && isUnfinished(this.#state(), to);
  }

  waitersIn(job: number): Lender[] {
    const all = [...(this.#attempts.get(job)?.values() ?? [])];
    return all.filter((waiting) => this.#isWaiting(waiting));
  }

  hasStarted(worker: number, { job, task, attempt }: AttemptName): boolean {
    return this.#ports.isStarted(worker, [job, task, attempt]);
  }

  // ── recording and checking ─────────────────────────────────────────────────────────────

  #record({ job, task = 0, attempt: named }: Waiter, to: number): KnownWait | undefined {
    if (++this.#checks % checksPerPrune === 0) this.#prune();
    const attempt = runningAttempt(this.#state(), job, task);
    if (attempt === undefined || attempt !== (named ?? attempt)) return undefined;
    if (!isUnfinished(this.#state(), to)) return undefined;
    const known = this.#attempts.get(job)?.get(task);
    if (known && known.attempt !== attempt) this.#forget(known);
    const tasks = this.#attempts.get(job) ?? new Map<number, WaitingAttempt>();
    const waiting = known?.attempt === attempt ? known : { job, task, attempt, awaited: new Map() };
    this.#attempts.set(job, tasks.set(task, waiting));
    const wait: KnownWait = waiting.awaited.get(to) ?? { waiter: waiting, to };
    waiting.awaited.set(to, wait);
    this.#rotation.add(wait);
    this.#reported.add(wait);
    this.#ports.onReport();
    return wait;
  }

  #watch(wait: KnownWait): Refusal | "watched" | undefined {
    const { waiter: waiting, to } = wait;
    const state = this.#state();
    if (state.orderedKeys.size === 0 && state.predecessors.size === 0) return undefined;
    const [waiter, awaited] = [state.jobs.get(waiting.job), state.jobs.get(to)];
    if (!waiter || !awaited) return undefined;
    const now = this.#checks;
    const watch = wait.watch ?? { firstAt: now, lastAt: now };
    const needed = jobsNeededBy(state, awaited, (job) => this.#olderWaits(job, watch, 0));
    if (![waiter, ...needed].some((job) => this.#isInvolved(job))) return undefined;
    wait.watch = watch;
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
      for (const [to, { watch }] of awaited)
        if (watch && watch.firstAt < than.firstAt && watch.lastAt > repeatedSince) yield to;
    }
  }

  /** A job without a key may be a link between two jobs with one. */
  #isInvolved(job: Job): boolean {
    const state = this.#state();
    if (this.#watching.has(job.number) || involvesKeyOrUndo(state, job)) return true;
    return [job, ...jobsAbove(state, job.spec)].some(({ number }) => this.#watched.has(number));
  }

  #isRunning({ job, task, attempt }: Lender): boolean {
    return runningAttempt(this.#state(), job, task) === attempt;
  }

  /** Forgets an attempt that is no longer waiting. It may await thousands of jobs, so this stops at the first unfinished one. */
  #isWaiting(waiting: WaitingAttempt): boolean {
    for (const to of this.#isRunning(waiting) ? waiting.awaited.keys() : []) {
      if (isUnfinished(this.#state(), to)) return true;
      waiting.awaited.delete(to);
    }
    this.#forget(waiting);
    return false;
  }

  #forget(waiting: WaitingAttempt): void {
    waiting.awaited.clear();
    const tasks = this.#attempts.get(waiting.job);
    if (tasks?.delete(waiting.task) && tasks.size === 0) this.#attempts.delete(waiting.job);
  }

  #prune(): void {
    this.#watching = new Set();
    this.#watched = new Set();
    for (const waiting of [...this.#attempts.values()].flatMap((tasks) => [...tasks.values()])) {
      if (!this.#isWaiting(waiting)) continue;
      for (const [to, { watch }] of waiting.awaited) {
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
