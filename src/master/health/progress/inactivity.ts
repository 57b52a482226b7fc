// Measures how long each attempt has made no progress. The cost depends only on the number of assigned attempts.
//
// - Inactivity is the sum of the intervals between this leader's polls. So an outage, an election or a sleeping laptop
//   never counts against an attempt.
// - A new attempt starts over. The inactivity of its lost predecessors is summed separately, because a worker that keeps
//   taking work and losing it would otherwise look busy forever.

import { attemptOf, stateOf } from "../../../core/columns.ts";
import { isAsleep } from "../../../core/flows/families.ts";
import { isChildWait } from "../../../core/flows/flow.ts";
import { regularWorkers, tasksOn } from "../../../core/on-worker.ts";
import type { Job, State, Worker } from "../../../core/state.ts";
import type { StartedAttempt } from "../../../core/workers/worker.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { taskState } from "../../../protocol/model.ts";
import type { Signs } from "../../workers/activity.ts";
import { capacityKey, type ProgressCollector } from "./recent-progress.ts";

/** What the leader hears from workers and producers, and the journal does not hold. */
export interface AttemptSignals {
  readonly signsOf: (worker: number, job: number, task: number) => Signs;
  readonly resetProgressRepeats: (job: number, task: number) => void;
  readonly isStarted: (worker: number, attempt: StartedAttempt) => boolean;
  /** The jobs that the attempt awaits through a producer. */
  readonly awaitedBy: (job: number, task: number) => Iterable<number>;
}

export interface Inactivity {
  attempt: number;
  /** For how long the current attempt has been seen. */
  assignedMs: number;
  /** For how long it has run without progress, and how many attempts in a row have made none. */
  ms: number;
  attempts: number;
  /** The inactivity of the attempts before it, without the first few. */
  lostMs: number;
  /**
   * Whether it made progress or printed in the interval before the latest poll, and whether an effect has shown progress
   * since.
   */
  hasProgressed: boolean;
  hasPrinted: boolean;
  hasNewProgress: boolean;
  /** The unfinished jobs that it waits for, and the time since it last said so. */
  awaited: readonly number[];
  awaitedAgeMs: number;
  /** Changes with each checkpoint. */
  saved: string;
  signs: Signs;
  poll: number;
}

/** An attempt that is assigned, or that is still being stopped. It is valid only for the state that it came from. */
export interface Attempt {
  readonly job: Job;
  readonly task: number;
  readonly worker: Worker;
  /** It was sent ahead, and waits on its worker for the permit of an attempt that has started. */
  readonly isQueued: boolean;
  /** Undefined if no poll has seen it yet. */
  readonly inactivity: Readonly<Inactivity> | undefined;
}

/** A job may wait for any number of others. The oldest jobs start first, so this many of them suffice as a sample. */
const awaitedMax = 100;
/** After this many consecutive attempts without progress, their periods of inactivity add up. */
const freshAttemptsMax = 3;
/** Workers report their starts with a delay, and never those of short attempts. */
export const startReportedMs = 5_000;

export class InactivityTracker {
  readonly #signals: AttemptSignals;
  #byJob = new Map<number, Map<number, Inactivity>>();
  #polls = 0;

  constructor(signals: AttemptSignals) {
    this.#signals = signals;
  }

  get isIdle(): boolean {
    return this.#byJob.size === 0;
  }

  clear(): void {
    this.#byJob = new Map();
  }

  of(job: number, task: number): Readonly<Inactivity> | undefined {
    return this.#byJob.get(job)?.get(task);
  }

  noteProgress(job: number, task: number): void {
    const inactivity = this.#byJob.get(job)?.get(task);
    if (inactivity) inactivity.hasNewProgress = true;
    this.#signals.resetProgressRepeats(job, task);
  }

  /** The current attempts, without replicas and drills. */
  attempts(state: State): Attempt[] {
    // The index of an idle worker may list a thousand ended tasks, and this runs every second.
    const busy = regularWorkers(state).filter((one) => one.activeCount + one.aheadCount > 0);
    return busy.flatMap((worker) => this.#attemptsOn(state, worker));
  }

  /** Adds the time since the last poll to every attempt that has made no progress in it, and notes the others. */
  poll(state: State, passedMs: number, collector: ProgressCollector): Attempt[] {
    this.#polls++;
    const attempts = this.attempts(state).map((one) => {
      const inactivity = this.#measure(state, one, passedMs, collector);
      if (inactivity.hasProgressed) collector.note(one.job, one.worker.number);
      const { job, task, worker, isQueued } = one;
      collector.noteHolds(state, job.number, task);
      return { job, task, worker, isQueued, inactivity };
    });
    for (const [number, tasks] of this.#byJob) {
      for (const [task, { poll }] of tasks)
        if (poll !== this.#polls && !isReady(state, number, task)) tasks.delete(task);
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
        const known = this.of(number, task);
        const inactivity = known?.attempt === attempt ? known : undefined;
        const isQueued =
          worker.aheadCount > 0 &&
          hasSettled(inactivity) &&
          !this.#signals.isStarted(worker.number, [number, task, attempt]);
        found.push({ job, task, worker, isQueued, inactivity });
      }
    }
    if (!found.some(({ isQueued }) => isQueued)) return found;
    // An attempt counts as queued only if a started attempt holds the permit that it needs.
    const awake = found.filter(({ job, task, isQueued }) => !isQueued && !isAsleep(job, task));
    const taken = new Set(awake.map(({ job }) => capacityKey(worker, job.spec)));
    return found.map((one) => {
      return { ...one, isQueued: one.isQueued && taken.has(capacityKey(worker, one.job.spec)) };
    });
  }

  #measure(
    state: State,
    { job, task, worker, isQueued }: Attempt,
    passedMs: number,
    collector: ProgressCollector,
  ): Inactivity {
    const attempt = attemptOf(job.tasks, task);
    const save = job.saves?.byTask.get(task)?.at(-1);
    const saved = save ? `${save.attempt}.${save.step}` : "";
    const signs = this.#signals.signsOf(worker.number, job.number, task);
    const inactivity = this.#inactivityOf(job.number, task);
    const isNew = inactivity.attempt === 0;
    const isReplaced = inactivity.attempt !== attempt;
    if (isReplaced) {
      inactivity.attempts++;
      inactivity.attempt = attempt;
      inactivity.assignedMs = 0;
      inactivity.awaited = [];
    } else inactivity.assignedMs += passedMs;
    const inactiveMs = inactivity.ms + passedMs;
    if (isQueued) inactivity.lostMs = 0;
    else if (isReplaced && inactivity.attempts > freshAttemptsMax) inactivity.lostMs += inactiveMs;
    inactivity.ms = isReplaced || isQueued ? 0 : inactiveMs;
    const isFresh = (sign: keyof Signs) =>
      signs[sign] !== undefined && signs[sign] !== inactivity.signs[sign];
    const ended = inactivity.awaited.filter((number) => state.jobs.peek(number)?.ended !== "");
    const hasSaved = !isNew && saved !== "" && saved !== inactivity.saved;
    if (hasSaved) this.#signals.resetProgressRepeats(job.number, task);
    const hasProgressed =
      inactivity.hasNewProgress ||
      hasSaved ||
      isFresh("advancedAt") ||
      ended.some((number) => collector.has(number));
    // However its wait has ended, the attempt needs time to continue.
    if (hasProgressed || ended.length > 0)
      Object.assign(inactivity, { ms: 0, lostMs: 0, attempts: 1, awaited: [] });
    inactivity.hasPrinted = isFresh("printedAt");
    inactivity.hasProgressed = hasProgressed;
    inactivity.hasNewProgress = false;
    inactivity.saved = saved;
    inactivity.signs = signs;
    inactivity.poll = this.#polls;
    const awaited = firstFew(this.#awaitedBy(job, task));
    inactivity.awaitedAgeMs = awaited.length > 0 ? 0 : inactivity.awaitedAgeMs + passedMs;
    // A wait that has timed out may be repeated, and otherwise the attempt needs time to continue.
    if (awaited.length > 0 || inactivity.awaitedAgeMs >= pastLimits.stallMs)
      inactivity.awaited = awaited;
    return inactivity;
  }

  #inactivityOf(job: number, task: number): Inactivity {
    return this.#byJob.getOrInsertComputed(job, newTasks).getOrInsertComputed(task, newInactivity);
  }

  *#awaitedBy({ number, flow }: Job, task: number): Generator<number> {
    for (const child of flow?.families.get(task)?.waits ?? []) if (isChildWait(child)) yield child;
    yield* this.#signals.awaitedBy(number, task);
  }
}

/**
 * The current and the lost attempts' inactivity are not added, because a healthy attempt needs its full time however many
 * were lost before it.
 */
export function inactiveMsOf(inactivity: Readonly<Inactivity> | undefined): number {
  return inactivity ? Math.max(inactivity.ms, inactivity.lostMs) : 0;
}

/** Whether the attempt has lasted long enough for the leader to know whether it has started. */
export function hasSettled(inactivity: Readonly<Inactivity> | undefined): boolean {
  return (inactivity?.assignedMs ?? 0) >= startReportedMs;
}

/** Returns the first `awaitedMax` matching items, as a sample of all. */
export function firstFew<T>(items: Iterable<T>, fits: (item: T) => boolean = () => true): T[] {
  const first: T[] = [];
  for (const item of items) if (fits(item) && first.push(item) === awaitedMax) break;
  return first;
}

function newTasks(): Map<number, Inactivity> {
  return new Map();
}

function newInactivity(): Inactivity {
  return {
    attempt: 0,
    assignedMs: 0,
    ms: 0,
    attempts: 0,
    lostMs: 0,
    hasProgressed: false,
    hasPrinted: false,
    hasNewProgress: false,
    awaited: [],
    awaitedAgeMs: 0,
    saved: "",
    signs: {},
    poll: 0,
  };
}

function isReady({ jobs }: State, number: number, task: number): boolean {
  const job = jobs.peek(number);
  return job !== undefined && stateOf(job.tasks, task) === taskState.ready;
}
