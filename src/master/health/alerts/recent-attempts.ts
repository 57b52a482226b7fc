// Remembers the streaks of failures that are in progress, for each task and for each worker that runs it.
// check-failures.ts judges them. Every master counts the durable batches, so a new leader knows what the old one knew.
//
// - A streak begins with a failure. It ends after many successes in a row, or when no failure has come for a while.
//   So, unlike a count of the last hour, it says when the failures began and when they stopped.
// - A block of successes costs two lookups, however many tasks it has.

import { isDeepStrictEqual } from "node:util";
import type { Effect } from "../../../core/effect.ts";
import type { Job, State } from "../../../core/state.ts";
import { isFailure } from "../../../core/retries/load-errors.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { JobNumber, WorkerNumber } from "../../../protocol/ids.ts";
import { endReason, type Code } from "../../../protocol/model.ts";
import { drillQueue } from "../../../protocol/model/drills.ts";
import { countEnds, decodeOutcomes, storedBit } from "../../../protocol/outcome-block.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import type { OutcomeCounts } from "./failing-worker.ts";
import { reflectsOnWorker } from "./worker-ends.ts";

export interface Streak extends OutcomeCounts {
  readonly firstAt: number;
  lastAt: number;
  /** The successes since the last failure. */
  successRun: number;
  /** The streak is over if no failure comes for this long. It grows with the run time of the failed attempts. */
  quietMs: number;
  /** The jobs of the first and the last failure. */
  readonly firstJob: string;
  lastJob: JobNumber;
  /** The first few tasks that failed, as "job/task". One bad input that is tried again and again is one task. */
  readonly tasks: Set<string>;
}

export interface WorkerStreak extends Streak {
  /** The task's outcome counts on all workers before this streak. */
  readonly before: Readonly<OutcomeCounts>;
  /** The same counts after its last failure. */
  after: Readonly<OutcomeCounts>;
}

export interface TaskStreak extends Streak {
  /** The first failing job whose code differs from the code that worked. */
  newCode?: { readonly number: JobNumber; readonly id: string } | undefined;
  /** The workers on which the task has succeeded during this streak. */
  readonly healthyWorkers: Set<WorkerNumber>;
}

/** What is known about the tasks of one name. */
export interface TaskRecord extends OutcomeCounts {
  /** The code of the last job that succeeded. */
  worked: Code | undefined;
  streak: TaskStreak | undefined;
  readonly workers: Map<WorkerNumber, WorkerStreak>;
}

interface Failure {
  readonly job: Job;
  readonly worker: WorkerNumber;
  readonly task: number;
  readonly micros: number;
}

/** A streak needs failures of this many different tasks to count. */
export const tasksMin = 3;
/** This many successes in a row end a worker's streak. Half as many end a task's. */
const successRunMax = 20;

export class RecentAttempts {
  readonly #clock: Clock;
  readonly #tasks = new Map<string, TaskRecord>();
  /** The workers that have ended an attempt since this master started. */
  readonly #heard = new Set<WorkerNumber>();
  #hasStreaks = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether the last call of `failing` found no streak. */
  get isIdle(): boolean {
    return !this.#hasStreaks;
  }

  /** Counts a durable effect. Cancelled and returned attempts do not count, and neither do replicas and drills. */
  performed(state: State, effect: Effect): void {
    if (effect.kind !== "outcomes" && effect.kind !== "attempt" && effect.kind !== "jobEnded")
      return;
    const job = state.jobs.get(effect.job);
    if (!job || job.spec.serves || job.spec.queue === drillQueue) return;
    if (effect.kind === "jobEnded") {
      if (job.ended === "succeeded") this.#worked(job);
    } else if (effect.kind === "attempt") {
      if (isFailure(effect) && reflectsOnWorker(effect.reason))
        this.#failed(state, { ...effect, job });
    } else if (effect.worker !== 0) this.#outcomes(state, job, effect.worker, effect.block);
  }

  /** The tasks that have streaks now. */
  failing(state: State): [name: string, record: TaskRecord][] {
    const now = this.#clock.now();
    if (this.#heard.size > 2 * state.workers.size) {
      for (const worker of this.#heard) if (!state.workers.has(worker)) this.#heard.delete(worker);
    }
    for (const record of this.#tasks.values()) {
      if (record.streak && isOver(record.streak, now)) record.streak = undefined;
      for (const [worker, streak] of record.workers) {
        if (isOver(streak, now)) record.workers.delete(worker);
      }
    }
    const failing = [...this.#tasks].filter(([, record]) => hasStreak(record));
    this.#hasStreaks = failing.length > 0;
    return failing;
  }

  knowsTask(name: string): boolean {
    return this.#tasks.has(name);
  }

  knowsWorker(worker: WorkerNumber): boolean {
    return this.#heard.has(worker);
  }

  #outcomes(state: State, job: Job, worker: WorkerNumber, block: Uint8Array): void {
    let tasks: ArrayLike<number> | undefined;
    let [at, succeeded] = [0, 0];
    countEnds(block, (code, micros, times) => {
      if (code === 0 || code === storedBit) succeeded += times;
      else if (endReason(code & ~storedBit).charged && reflectsOnWorker(code)) {
        this.#succeeded(job, worker, succeeded);
        succeeded = 0;
        tasks ??= decodeOutcomes(block).tasks;
        this.#failed(state, { job, worker, task: tasks[at] ?? 0, micros });
      }
      at += times;
    });
    this.#succeeded(job, worker, succeeded);
  }

  #succeeded(job: Job, worker: WorkerNumber, count: number): void {
    if (count === 0) return;
    this.#heard.add(worker);
    const record = this.#recordOf(job.spec.task);
    const { streak } = record;
    // Jobs from before the new code say nothing about it.
    if (streak?.newCode && job.number < streak.newCode.number) return;
    record.succeeded += count;
    const own = record.workers.get(worker);
    if (own && extendSuccessRun(own, count) >= successRunMax) record.workers.delete(worker);
    if (!streak) return;
    streak.healthyWorkers.add(worker);
    const hasRecovered = extendSuccessRun(streak, count) >= successRunMax / 2;
    if (hasRecovered || streak.succeeded > streak.failed) record.streak = undefined;
  }

  #failed(state: State, failure: Failure): void {
    const { job, worker } = failure;
    const now = this.#clock.now();
    this.#heard.add(worker);
    const record = this.#recordOf(job.spec.task);
    if (record.failed === 0) record.worked ??= lastWorked(state, job.spec.task);
    let own = record.workers.get(worker);
    if (!own || isOver(own, now)) {
      const before = { succeeded: record.succeeded, failed: record.failed };
      record.workers.set(worker, (own = { ...newStreak(job, now), before, after: before }));
    }
    if (!record.streak || isOver(record.streak, now)) {
      record.streak = { ...newStreak(job, now), healthyWorkers: new Set() };
    }
    const { streak, worked } = record;
    // The code of a named job says nothing about the version that runs it.
    if (worked && worked.kind !== "app" && !streak.newCode && streak.lastJob !== job.number) {
      const { number, id, spec } = job;
      if (!isDeepStrictEqual(worked, spec.code)) streak.newCode = { number, id };
    }
    record.failed++;
    own.after = { succeeded: record.succeeded, failed: record.failed };
    addFailure(own, failure, now);
    addFailure(streak, failure, now);
  }

  #worked({ spec, number }: Job): void {
    const record = this.#recordOf(spec.task);
    record.worked = spec.code;
    if (number >= (record.streak?.newCode?.number ?? Infinity)) record.streak = undefined;
  }

  #recordOf(name: string): TaskRecord {
    const known = this.#tasks.get(name);
    if (known) return known;
    if (this.#tasks.size >= pastLimits.alertTasksMax) this.#forgetOne();
    const workers = new Map<WorkerNumber, WorkerStreak>();
    const record = { succeeded: 0, failed: 0, worked: undefined, streak: undefined, workers };
    this.#tasks.set(name, record);
    return record;
  }

  /** Forgets the oldest task that does not fail, or else the oldest. */
  #forgetOne(): void {
    for (const [name, record] of this.#tasks) {
      if (!hasStreak(record)) return void this.#tasks.delete(name);
    }
    this.#tasks.delete(this.#tasks.keys().next().value ?? "");
  }
}

/** After a restart, only the finished jobs in the state show that a task has worked. */
function lastWorked({ finished, jobs }: State, task: string): Code | undefined {
  let code: Code | undefined;
  for (const number of finished) {
    const job = jobs.get(number);
    if (job?.ended === "succeeded" && job.spec.task === task) ({ code } = job.spec);
  }
  return code;
}

function newStreak(job: Job, now: number): Streak {
  const times = { firstAt: now, lastAt: now, quietMs: pastLimits.failuresQuietMs };
  const jobs = { firstJob: job.id, lastJob: 0 };
  return { succeeded: 0, failed: 0, successRun: 0, tasks: new Set(), ...times, ...jobs };
}

function addFailure(streak: Streak, { job, task, micros }: Failure, now: number): void {
  streak.failed++;
  streak.successRun = 0;
  streak.lastAt = now;
  streak.lastJob = job.number;
  streak.quietMs = Math.max(streak.quietMs, (2 * micros) / 1_000);
  if (streak.tasks.size < tasksMin) streak.tasks.add(`${job.number}/${task}`);
}

/** Counts successes, and returns how many have come in a row. */
function extendSuccessRun(streak: Streak, count: number): number {
  streak.succeeded += count;
  return (streak.successRun += count);
}

function isOver({ lastAt, quietMs }: Streak, now: number): boolean {
  return now - lastAt > quietMs;
}

function hasStreak({ streak, workers }: TaskRecord): boolean {
  return streak !== undefined || workers.size > 0;
}
