// Hints from workers that are not journaled: which attempts have started, their progress, and their long steps.
// Losing a hint does no harm, so the oldest are dropped to bound memory.
//
// - A hint belongs to one attempt and ends with it. It says nothing about the task's next attempt.
// - A hint that arrives after its attempt or job has ended is ignored. So is one from another worker.

import type { StartedAttempt } from "../../core/workers/worker.ts";
import type { Effect } from "../../core/effect.ts";
import type { State } from "../../core/state.ts";
import { isCurrent } from "../../core/tasks.ts";
import { limits } from "../../protocol/limits.ts";
import type { AttemptRange, TaskProgress, WorkerProgress } from "../../protocol/messages.ts";
import type { LongStep, LongStepOfTask } from "../../protocol/model/steps.ts";
import { decodeOutcomes } from "../../protocol/outcome-block.ts";

/** The limit per worker. */
const startedMax = 4_096;
const progressMax = 100_000;
/** The limit on the total length of all progress messages and names of steps. */
const textMax = 16 * 1024 * 1024;
/** The limit per attempt. A step that has ended is not reported again, so it is dropped before those that run. */
const stepsMax = 20;

/** `wall` is the time at which the leader heard of it. */
export type HeardStep = LongStep & { readonly wall: number };

interface Progress {
  readonly said?: Pick<TaskProgress, "percent" | "message">;
  readonly steps?: readonly HeardStep[];
}

/** One value per task, grouped by job, oldest first. */
type ByTask<T> = Map<number, Map<number, T>>;

export class Hints {
  readonly #started = new Map<number, { size: number; readonly attempts: ByTask<number> }>();
  readonly #progress: ByTask<Progress> = new Map();
  #progressCount = 0;
  #textLength = 0;
  onProgress: ((state: State, job: number) => void) | undefined;

  /** Records a worker's hints. */
  take(state: State, worker: number, said: Pick<WorkerProgress, "started" | "tasks">): void {
    for (const range of said.started) this.#start(state, worker, range);
    for (const { job, task, attempt, percent, message } of said.tasks) {
      if (!runsOn(state, worker, [job, task, attempt])) continue;
      this.#keep(job, task, { said: message === undefined ? { percent } : { percent, message } });
      this.onProgress?.(state, job);
    }
  }

  takeSteps(state: State, worker: number, steps: readonly LongStepOfTask[], wall: number): void {
    for (const { job, task, name, attempt, afterMs, runMs } of steps) {
      if (!runsOn(state, worker, [job, task, attempt])) continue;
      // The bound keeps every time that a view derives from these a valid date.
      if (afterMs + runMs > limits.stepWaitMaxMs) continue;
      const others = this.stepsOf(job, task).filter((step) => step.name !== name);
      const step = { name, attempt, afterMs, runMs, wall };
      this.#keep(job, task, { steps: [...others, step].slice(-stepsMax) });
    }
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

  progressOf(job: number, task: number): Progress["said"] {
    return this.#progress.get(job)?.get(task)?.said;
  }

  /** The long steps of the task's current attempt. Only its records say which of them have ended. */
  stepsOf(job: number, task: number): readonly HeardStep[] {
    return this.#progress.get(job)?.get(task)?.steps ?? [];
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

  #keep(job: number, task: number, change: Progress): void {
    const progress = { ...this.#progress.get(job)?.get(task), ...change };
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
    this.#textLength += by * (progress.said?.message?.length ?? 0);
    for (const { name } of progress.steps ?? []) this.#textLength += by * name.length;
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
