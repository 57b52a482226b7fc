// Hints from workers that are not journaled: which attempts have started, and their progress. Losing a hint
// does no harm, so the oldest are dropped to bound memory.
//
// - A hint belongs to one attempt and ends with it. It says nothing about the task's next attempt.
// - A hint that arrives after its attempt or job has ended is ignored. So is one from another worker.

import type { StartedAttempt } from "../../core/workers/worker.ts";
import type { Effect } from "../../core/effect.ts";
import type { State } from "../../core/state.ts";
import { isCurrent } from "../../core/tasks.ts";
import type { AttemptRange, TaskProgress, WorkerProgress } from "../../protocol/messages.ts";
import { decodeOutcomes } from "../../protocol/outcome-block.ts";

/** The limit per worker. */
const startedMax = 4_096;
const progressMax = 100_000;
/** The limit on the total length of all progress messages. */
const textMax = 16 * 1024 * 1024;

interface Progress {
  readonly attempt: number;
  readonly percent: number;
  readonly message?: string;
}

/** One value per task, grouped by job, oldest first. */
type ByTask<T> = Map<number, Map<number, T>>;

export class Hints {
  readonly #started = new Map<number, { size: number; readonly attempts: ByTask<number> }>();
  readonly #progress: ByTask<Progress> = new Map();
  #progressCount = 0;
  #textLength = 0;

  /** Records a worker's hints. */
  take(state: State, worker: number, said: Pick<WorkerProgress, "started" | "tasks">): void {
    for (const range of said.started) this.#start(state, worker, range);
    for (const progress of said.tasks) this.#keep(state, worker, progress);
  }

  /** Attempts of the worker that are known to have begun. */
  startedBy(worker: number): StartedAttempt[] {
    const found: StartedAttempt[] = [];
    for (const [job, tasks] of this.#started.get(worker)?.attempts ?? []) {
      for (const [task, attempt] of tasks) found.push([job, task, attempt]);
    }
    return found;
  }

  isStarted(worker: number, [job, task, attempt]: StartedAttempt): boolean {
    return this.#started.get(worker)?.attempts.get(job)?.get(task) === attempt;
  }

  progressOf(job: number, task: number): Pick<TaskProgress, "percent" | "message"> | undefined {
    const found = this.#progress.get(job)?.get(task);
    if (!found) return undefined;
    const { percent, message } = found;
    return message === undefined ? { percent } : { percent, message };
  }

  /** Drops the hints of the attempts that a durable batch ended. */
  follow(effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (effect.kind === "attempt") this.#drop(effect.worker, effect.job, effect.task);
      else if (effect.kind === "jobEnded") this.#dropJob(effect.job);
      else if (effect.kind === "outcomes") this.#dropOutcomes(effect);
    }
  }

  forgetWorker(worker: number): void {
    this.#started.delete(worker);
  }

  #start(state: State, worker: number, { job, first, count, attempt }: AttemptRange): void {
    const own = this.#started.get(worker) ?? { size: 0, attempts: new Map() };
    this.#started.set(worker, own);
    for (let task = first; task < first + Math.min(count, startedMax); task++) {
      if (!runsOn(state, worker, [job, task, attempt])) continue;
      if (put(own.attempts, job, task, attempt) === undefined) own.size++;
      if (own.size <= startedMax) continue;
      takeOldest(own.attempts);
      own.size--;
    }
  }

  #keep(
    state: State,
    worker: number,
    { job, task, attempt, percent, message }: TaskProgress,
  ): void {
    if (!runsOn(state, worker, [job, task, attempt])) return;
    const progress = message === undefined ? { attempt, percent } : { attempt, percent, message };
    this.#count(put(this.#progress, job, task, progress), -1);
    this.#count(progress, 1);
    while (this.#progressCount > progressMax || this.#textLength > textMax) {
      const oldest = takeOldest(this.#progress);
      if (!oldest) return;
      this.#count(oldest, -1);
    }
  }

  #count(progress: Progress | undefined, by: 1 | -1): void {
    if (!progress) return;
    this.#progressCount += by;
    this.#textLength += by * (progress.message?.length ?? 0);
  }

  /** Most tasks are too short to have hints, so most blocks need not be decoded. */
  #dropOutcomes({ job, worker, block }: Extract<Effect, { kind: "outcomes" }>): void {
    if (!this.#progress.has(job) && !this.#started.get(worker)?.attempts.has(job)) return;
    const { count, tasks } = decodeOutcomes(block);
    for (let i = 0; i < count; i++) this.#drop(worker, job, tasks[i] ?? 0);
  }

  #drop(worker: number, job: number, task: number): void {
    this.#count(remove(this.#progress, job, task), -1);
    const own = this.#started.get(worker);
    if (own && remove(own.attempts, job, task) !== undefined) own.size--;
  }

  #dropJob(job: number): void {
    for (const progress of this.#progress.get(job)?.values() ?? []) this.#count(progress, -1);
    this.#progress.delete(job);
  }
}

function runsOn(state: State, worker: number, [number, task, attempt]: StartedAttempt): boolean {
  const job = state.jobs.get(number);
  if (!job || job.ended !== "" || task >= job.tasks.count) return false;
  return isCurrent(job, task, attempt, worker);
}

/** Stores the value as its job's newest, and returns the previous one. */
function put<T>(all: ByTask<T>, job: number, task: number, value: T): T | undefined {
  const tasks = all.get(job) ?? new Map<number, T>();
  all.set(job, tasks);
  const before = tasks.get(task);
  tasks.delete(task);
  tasks.set(task, value);
  return before;
}

function remove<T>(all: ByTask<T>, job: number, task: number): T | undefined {
  const tasks = all.get(job);
  const found = tasks?.get(task);
  tasks?.delete(task);
  if (tasks?.size === 0) all.delete(job);
  return found;
}

/** Removes the least recently updated task of the oldest job. */
function takeOldest<T>(all: ByTask<T>): T | undefined {
  for (const [job, tasks] of all) {
    for (const task of tasks.keys()) return remove(all, job, task);
  }
  return undefined;
}
