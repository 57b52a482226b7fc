// Starts a job that found no room in the place of an attempt that is waiting for it (F15). flows/loans.ts books it.
//
// - A place has one borrower at a time. One that sleeps leaves the place to the next, such as its child.
// - Only the capacity of the lender's worker is waived. The limits of queues, tasks and keys apply as usual.
// - An awaited job that was sent ahead is recalled. It borrows before placement can send it ahead again.

import { loansProtocol } from "../../protocol/apps/places.ts";
import { limits } from "../../protocol/limits.ts";
import { taskState } from "../../protocol/model.ts";
import { processesOn } from "../accounting.ts";
import { attemptOf, workerOf } from "../columns.ts";
import { hasEnoughAsleep } from "../flows/crowds.ts";
import { isAsleep } from "../flows/families.ts";
import type { AttemptName } from "../flows/flow.ts";
import { loanOf } from "../flows/loans.ts";
import { freePlaces, placesOf, runningSuspect } from "../hosted/places.ts";
import { probationLeft, waitsAsSuspect } from "../hosted/suspects.ts";
import { jobNumbered, present } from "../invariants.ts";
import { mayWrite } from "../masters/level-table.ts";
import { holdsStarts, isFirstStart } from "../memory-limits.ts";
import { isPacked } from "../packing/scanned.ts";
import { rateRoom } from "../rates/rates.ts";
import { avoidedBy } from "../retries/avoidance.ts";
import { retryOf } from "../retries/groups.ts";
import { awaitedParts } from "../settling/endless-waits.ts";
import type { HostedUse, Job, Worker } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { eligibleForRetry, isSuitable, keyRoom, queueRoom } from "./filters.ts";
import { roomBesideGang } from "./gang-reservation.ts";
import type { ExemptWorkers, Recall } from "./recall.ts";
import { assignRun, nextTask } from "./runs.ts";
import { UsageWithoutWaiters } from "./waiters-room.ts";

export interface WaitingAttempt extends AttemptName {
  /** By job number. Some of the jobs may have ended. */
  readonly awaited: ReadonlyMap<number, unknown>;
  /** The cluster time at which a job was last recalled for it. */
  recalledAt?: number;
}

/** The waits of running attempts, which only the leader knows. */
export interface AttemptWaits {
  /** The attempts for which a job was recalled. Placement adds and removes them. */
  readonly recalling: Set<WaitingAttempt>;
  /** Whether `take` has yet to return some attempts since the state last changed. */
  readonly hasMore: boolean;
  /** Returns up to `count` attempts in rotation, beginning with those that have just reported a wait. */
  take(count: number): WaitingAttempt[];
  isRunning(attempt: WaitingAttempt): boolean;
  /** The tasks of the job whose attempts are waiting. */
  waitingTasks(job: number): number[];
  /** Whether the worker has said that the attempt is running. */
  hasStarted(worker: number, attempt: AttemptName): boolean;
}

/** Thousands of attempts may wait for days, so a turn checks only some of them. */
const waitersPerTurn = 64;
const nextTurnMs = 10;
/** A recall may be lost, or may cross the start of the job. */
const recallEveryMs = 2_000;

/** Lives for one call of placement. */
export class Borrowing {
  readonly recalls: Recall[] = [];
  /** The cluster time at which a turn must continue, or Infinity. */
  lookAt = Infinity;
  readonly #turn: Turn;
  readonly #waits: AttemptWaits;
  readonly #exempt: ExemptWorkers;
  readonly #usage = new Map<Worker, UsageWithoutWaiters>();
  /** The attempts whose places are in use. */
  readonly #lenders = new Map<Worker, Set<string>>();

  constructor(turn: Turn, waits: AttemptWaits, exempt: ExemptWorkers) {
    this.#turn = turn;
    this.#waits = waits;
    this.#exempt = exempt;
  }

  beforePlacement(): void {
    const { recalling } = this.#waits;
    let left = waitersPerTurn;
    for (const waiter of recalling) {
      if (left-- === 0) break;
      const isOverdue = this.#turn.time >= (waiter.recalledAt ?? 0) + recallEveryMs;
      if (isOverdue || !this.#waits.isRunning(waiter) || this.#lend(waiter))
        recalling.delete(waiter);
    }
  }

  afterPlacement(): void {
    const { state, time } = this.#turn;
    if (state.classes.size === 0 && ![...state.workers.values()].some(mayHaveQueued)) return;
    this.#usage.clear();
    for (const waiter of this.#waits.take(waitersPerTurn)) this.#lend(waiter);
    if (this.#waits.hasMore) this.lookAt = Math.min(this.lookAt, time + nextTurnMs);
  }

  /** Returns whether a job has borrowed the attempt's place. */
  #lend(waiter: WaitingAttempt): boolean {
    const { state, time } = this.#turn;
    const own = jobNumbered(state, waiter.job);
    const worker = present(state.workers.get(workerOf(own.tasks, waiter.task)), "a worker");
    if (!mayWrite(state, "placeLent") || worker.info.protocol < loansProtocol) return false;
    // An attempt that waits for a child has already lent its place to everyone (F5).
    if (isAsleep(own, waiter.task) || this.#exempt.resting.has(worker.number)) return false;
    const mayRecall = time >= (waiter.recalledAt ?? -Infinity) + recallEveryMs;
    for (const job of this.#awaitedBy(waiter)) {
      const isReady = (job.tasks.counts[taskState.ready] ?? 0) > 0;
      const queuedOn = !isReady && mayRecall ? this.#queuedOn(job) : undefined;
      if (!isReady && !queuedOn) continue;
      if (this.#lendersOn(worker).has(keyOf(waiter))) return false;
      if (!this.#fits(job, worker)) continue;
      if (queuedOn) this.#recall(waiter, job, queuedOn);
      else if (this.#mayStart(job) && this.#start(waiter, job, worker)) return true;
    }
    return false;
  }

  *#awaitedBy({ awaited }: WaitingAttempt): Generator<Job> {
    const { state } = this.#turn;
    for (const number of awaited.keys()) {
      const job = state.jobs.peek(number);
      if (job && !isPacked(job) && job.ended === "") yield* awaitedParts(state, job);
    }
  }

  /** The worker in whose queue an attempt of the job may be. The state does not say which attempts are ahead. */
  #queuedOn(job: Job): Worker | undefined {
    if ((job.tasks.counts[taskState.assigned] ?? 0) === 0) return undefined;
    const task = job.tasks.state.indexOf(taskState.assigned);
    const worker = this.#turn.state.workers.get(workerOf(job.tasks, task));
    if (!worker || !mayHaveQueued(worker) || loanOf(worker, job)) return undefined;
    const attempt = { job: job.number, task, attempt: attemptOf(job.tasks, task) };
    return this.#waits.hasStarted(worker.number, attempt) ? undefined : worker;
  }

  #recall(waiter: WaitingAttempt, job: Job, { number: worker }: Worker): void {
    const isAsked = waiter.recalledAt === this.#turn.time;
    if (isAsked || this.recalls.some((one) => one.job === job.number)) return;
    this.recalls.push({ worker, job: job.number, count: 1 });
    waiter.recalledAt = this.#turn.time;
    this.#waits.recalling.add(waiter);
  }

  #lendersOn(worker: Worker): Set<string> {
    let lenders = this.#lenders.get(worker);
    if (lenders) return lenders;
    this.#lenders.set(worker, (lenders = new Set()));
    for (const number of worker.loans?.keys() ?? []) {
      const job = jobNumbered(this.#turn.state, number);
      const loan = loanOf(worker, job);
      if (loan && !isAsleep(job, loan.task)) lenders.add(keyOf(loan.lender));
    }
    return lenders;
  }

  #fits(job: Job, worker: Worker): boolean {
    const { state } = this.#turn;
    if (job.gang || job.spec.serves || loanOf(worker, job)) return false;
    if (!isSuitable(state, job, worker) || hasEnoughAsleep(state, job, worker)) return false;
    if (worker.hosted) return this.#fitsHosted(job, worker, worker.hosted);
    // Each link of a chain of waits keeps a process.
    if (worker.slotsUsed >= worker.slotsMax + limits.asleepMax) return false;
    if (processesOn(worker) >= (worker.info.processesMax ?? Infinity)) return false;
    let usage = this.#usage.get(worker);
    usage ??= new UsageWithoutWaiters(state, worker, (one) => this.#waits.waitingTasks(one));
    this.#usage.set(worker, usage);
    return usage.fits(job);
  }

  #fitsHosted(job: Job, worker: Worker, hosted: HostedUse): boolean {
    const { of, limit } = placesOf(hosted, job);
    if (of === "task" ? freePlaces(hosted, job) === 0 : limit === 0) return false;
    if (!waitsAsSuspect(job)) return true;
    // The same losses may have made suspects of both, and the one that waits would block the other.
    const waits = (other: Job, task: number) =>
      this.#waits.waitingTasks(other.number).includes(task);
    const isRested = probationLeft(job, worker, this.#turn.time) === 0;
    return isRested && !runningSuspect(worker, hosted, waits);
  }

  #mayStart(job: Job): boolean {
    const { state, time } = this.#turn;
    if (job.stopping !== null || job.outgrown?.halts) return false;
    if (isFirstStart(job) && holdsStarts(this.#turn)) return false;
    const queue = present(state.queues.get(job.spec.queue), "queue");
    const byRate = rateRoom(state, queue, job, time);
    return Math.min(queueRoom(queue), keyRoom(state, job), roomBesideGang(state, job), byRate) > 0;
  }

  /** Returns false if the task is a retry that still avoids the worker (S16). */
  #start(waiter: WaitingAttempt, job: Job, worker: Worker): boolean {
    const { state, time } = this.#turn;
    const task = nextTask(job);
    const avoided = retryOf(job, task)
      ? avoidedBy(state, job, task, eligibleForRetry(state, job, time))
      : [];
    const { until = 0, streak } = avoided.find((one) => one.worker === worker.number) ?? {};
    if (until > time) {
      this.lookAt = Math.min(this.lookAt, until);
      return false;
    }
    const lender = { job: waiter.job, task: waiter.task, attempt: waiter.attempt };
    const borrower = { job: job.number, task, attempt: attemptOf(job.tasks, task) + 1 };
    emit(this.#turn, { kind: "placeLent", v: 1, ...borrower, worker: worker.number, lender });
    assignRun(this.#turn, { job, task, worker, count: 1, isProbe: streak !== undefined });
    this.#lendersOn(worker).add(keyOf(lender));
    this.#usage.get(worker)?.add(job, 1);
    return true;
  }
}

/** An attempt that fitted when it was sent may lose its slot before it starts, and then finds the worker overbooked. */
function mayHaveQueued({ aheadCount, loans, hosted }: Worker): boolean {
  return aheadCount > 0 || (loans !== undefined && !hosted);
}

function keyOf({ job, task, attempt }: AttemptName): string {
  return `${job}/${task}/${attempt}`;
}
