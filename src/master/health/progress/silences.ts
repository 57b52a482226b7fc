// Measures how long each attempt has made no progress. The cost depends only on the number of assigned attempts.
//
// - Silence is the sum of the intervals between this leader's looks. So an outage, an election or a sleeping laptop
//   never counts against an attempt.
// - A task keeps its silence when its attempt is replaced. Otherwise a worker that keeps taking work and losing it
//   would look busy forever.

import { attemptOf, stateOf } from "../../../core/columns.ts";
import { ownResult } from "../../../core/flows/flow.ts";
import { regularWorkers, tasksOn } from "../../../core/on-worker.ts";
import type { Job, State, Worker } from "../../../core/state.ts";
import { stepsOf } from "../../../core/steps/steps.ts";
import type { StartedAttempt } from "../../../core/workers/worker.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { taskState } from "../../../protocol/model.ts";

/** What the leader hears from workers and producers, and the journal does not hold. */
export interface AttemptNews {
  /** When the attempt last had output, reported progress or used CPU, by the leader's clock. */
  readonly activeAt: (worker: number, job: number, task: number) => number | undefined;
  readonly isStarted: (worker: number, attempt: StartedAttempt) => boolean;
  /** The jobs that the attempt awaits through a producer. */
  readonly awaitedBy: (job: number, task: number) => Iterable<number>;
}

export interface Silence {
  attempt: number;
  /** For how long the current attempt has been seen to run. */
  attemptMs: number;
  /** For how long the task has run without progress, and in how many attempts. */
  ms: number;
  attempts: number;
  hasProgressed: boolean;
  /** The unfinished jobs that it waits for, and the time since it last said so. */
  awaited: readonly number[];
  awaitedAgeMs: number;
  /** Changes with each recorded step, checkpoint or report of activity. */
  mark: string;
  look: number;
}

/** An attempt that is assigned, or that is still being stopped. It is valid only for the state that it came from. */
export interface Attempt {
  readonly job: Job;
  readonly task: number;
  readonly worker: Worker;
  /** It was sent ahead, and waits on its worker for an attempt that has started. */
  readonly isQueued: boolean;
  /** Undefined if no look has seen it yet. */
  readonly silence: Readonly<Silence> | undefined;
}

/** The oldest of them start first, so they stand for the rest. */
const awaitedMax = 1_000;

export class Silences {
  readonly #news: AttemptNews;
  #byJob = new Map<number, Map<number, Silence>>();
  #looks = 0;

  constructor(news: AttemptNews) {
    this.#news = news;
  }

  get isEmpty(): boolean {
    return this.#byJob.size === 0;
  }

  clear(): void {
    this.#byJob = new Map();
  }

  of(job: number, task: number): Readonly<Silence> | undefined {
    return this.#byJob.get(job)?.get(task);
  }

  progressed(job: number, task: number): void {
    const silence = this.#byJob.get(job)?.get(task);
    if (silence) reset(silence);
  }

  /** The attempts of this moment, without replicas and drills. */
  attempts(state: State): Attempt[] {
    return regularWorkers(state).flatMap((worker) => this.#attemptsOn(state, worker));
  }

  /** Adds the time since the last look to every attempt that has made no progress in it. */
  look(state: State, passedMs: number): Attempt[] {
    this.#looks++;
    const attempts = this.attempts(state).map((one) => {
      return { ...one, silence: this.#measure(state, one, passedMs) };
    });
    for (const [number, tasks] of this.#byJob) {
      for (const [task, { look }] of tasks)
        if (look !== this.#looks && !isReady(state, number, task)) tasks.delete(task);
      if (tasks.size === 0) this.#byJob.delete(number);
    }
    return attempts;
  }

  #attemptsOn(state: State, worker: Worker): Attempt[] {
    const found: Attempt[] = [];
    for (const { job: number, first, count } of tasksOn(state, worker)) {
      const job = state.jobs.get(number);
      if (!job || job.spec.serves) continue;
      for (let task = first; task < first + count; task++) {
        const attempt = attemptOf(job.tasks, task);
        const isQueued =
          worker.aheadCount > 0 && !this.#news.isStarted(worker.number, [number, task, attempt]);
        const known = this.of(number, task);
        const silence = known?.attempt === attempt ? known : undefined;
        found.push({ job, task, worker, isQueued, silence });
      }
    }
    // If the worker has started nothing, these attempts have nothing to wait for.
    if (found.some(({ isQueued }) => !isQueued)) return found;
    return found.map((one) => ({ ...one, isQueued: false }));
  }

  #measure(state: State, { job, task, worker, isQueued }: Attempt, passedMs: number): Silence {
    const attempt = attemptOf(job.tasks, task);
    const mark = markOf(job, task, this.#news.activeAt(worker.number, job.number, task));
    const silence = this.#silenceOf(job.number, task);
    silence.look = this.#looks;
    if (silence.attempt !== attempt) {
      silence.attempts++;
      Object.assign(silence, { attempt, attemptMs: 0, awaited: [], mark });
    } else if (isQueued) {
      Object.assign(silence, { attemptMs: 0, ms: 0 });
    } else {
      silence.attemptMs += passedMs;
      silence.ms += passedMs;
    }
    const hasEnded = (number: number) => state.jobs.peek(number)?.ended !== "";
    if (silence.mark !== mark || silence.awaited.some(hasEnded)) reset(silence);
    silence.mark = mark;
    const awaited = this.#awaitedBy(job, task);
    silence.awaitedAgeMs = awaited.length > 0 ? 0 : silence.awaitedAgeMs + passedMs;
    // A wait that has timed out may be repeated, and otherwise the attempt needs time to continue.
    if (awaited.length > 0 || silence.awaitedAgeMs >= pastLimits.stallMs) silence.awaited = awaited;
    return silence;
  }

  #silenceOf(job: number, task: number): Silence {
    const tasks = this.#byJob.get(job) ?? new Map<number, Silence>();
    const silence = tasks.get(task) ?? newSilence();
    this.#byJob.set(job, tasks.set(task, silence));
    return silence;
  }

  #awaitedBy({ number, flow }: Job, task: number): number[] {
    const awaited: number[] = [];
    for (const waits of [
      flow?.families.get(task)?.waits ?? [],
      this.#news.awaitedBy(number, task),
    ]) {
      for (const one of waits) {
        if (awaited.length === awaitedMax) break;
        if (one !== ownResult) awaited.push(one);
      }
    }
    return awaited;
  }
}

function newSilence(): Silence {
  const times = { attemptMs: 0, ms: 0, awaitedAgeMs: 0 };
  return {
    attempt: 0,
    attempts: 0,
    hasProgressed: false,
    awaited: [],
    mark: "",
    look: 0,
    ...times,
  };
}

function reset(silence: Silence): void {
  Object.assign(silence, { ms: 0, attempts: 1, hasProgressed: true, awaited: [] });
}

/** An event adds to the records of a task too, so only the requests of its attempts count. */
function markOf(job: Job, task: number, activeAt: number | undefined): string {
  const steps = stepsOf(job, task);
  const save = job.saves?.byTask.get(task)?.at(-1);
  const recorded = steps?.request ? `${steps.attempt}.${steps.request}` : "";
  return `${recorded} ${save?.attempt}.${save?.step} ${activeAt}`;
}

function isReady({ jobs }: State, number: number, task: number): boolean {
  const job = jobs.peek(number);
  return job !== undefined && stateOf(job.tasks, task) === taskState.ready;
}
