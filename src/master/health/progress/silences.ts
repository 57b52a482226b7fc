// Measures how long each attempt has made no progress. The cost depends only on the number of assigned attempts.
//
// - Silence is the sum of the intervals between this leader's looks. So an outage, an election or a sleeping laptop
//   never counts against an attempt.
// - A new attempt starts over. The silence of its lost predecessors is summed separately, because a worker that keeps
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
import { placesKey, type Advances } from "./advances.ts";

/** What the leader hears from workers and producers, and the journal does not hold. */
export interface AttemptSignals {
  readonly signsOf: (worker: number, job: number, task: number) => Signs;
  readonly renewClimbs: (job: number, task: number) => void;
  readonly isStarted: (worker: number, attempt: StartedAttempt) => boolean;
  /** The jobs that the attempt awaits through a producer. */
  readonly awaitedBy: (job: number, task: number) => Iterable<number>;
}

export interface Silence {
  attempt: number;
  /** For how long the current attempt has been seen. */
  assignedMs: number;
  /** For how long it has run without progress, and how many attempts in a row have made none. */
  ms: number;
  attempts: number;
  /** The silence of the attempts before it, without the first few. */
  lostMs: number;
  /** What it did in the interval before the latest look, and whether an effect has shown an advance since. */
  hasAdvanced: boolean;
  hasPrinted: boolean;
  isAdvancing: boolean;
  /** The unfinished jobs that it waits for, and the time since it last said so. */
  awaited: readonly number[];
  awaitedAgeMs: number;
  /** Changes with each checkpoint. */
  saved: string;
  signs: Signs;
  look: number;
}

/** An attempt that is assigned, or that is still being stopped. It is valid only for the state that it came from. */
export interface Attempt {
  readonly job: Job;
  readonly task: number;
  readonly worker: Worker;
  /** It was sent ahead, and waits on its worker for the place of an attempt that has started. */
  readonly isQueued: boolean;
  /** Undefined if no look has seen it yet. */
  readonly silence: Readonly<Silence> | undefined;
}

/** A job may wait for any number of others. The oldest start first, so they stand for the rest. */
const awaitedMax = 100;
/** After this many consecutive attempts without progress, their silences add up. */
const freshAttemptsMax = 3;
/** Workers report their starts with a delay, and never those of short attempts. */
export const startReportedMs = 5_000;

export class Silences {
  readonly #signals: AttemptSignals;
  #byJob = new Map<number, Map<number, Silence>>();
  #looks = 0;

  constructor(signals: AttemptSignals) {
    this.#signals = signals;
  }

  get isIdle(): boolean {
    return this.#byJob.size === 0;
  }

  clear(): void {
    this.#byJob = new Map();
  }

  of(job: number, task: number): Readonly<Silence> | undefined {
    return this.#byJob.get(job)?.get(task);
  }

  advanced(job: number, task: number): void {
    const silence = this.#byJob.get(job)?.get(task);
    if (silence) silence.isAdvancing = true;
    this.#signals.renewClimbs(job, task);
  }

  /** The attempts of this moment, without replicas and drills. */
  attempts(state: State): Attempt[] {
    // The index of an idle worker may list a thousand ended tasks, and this runs every second.
    const busy = regularWorkers(state).filter((one) => one.activeCount + one.aheadCount > 0);
    return busy.flatMap((worker) => this.#attemptsOn(state, worker));
  }

  /** Adds the time since the last look to every attempt that has made no progress in it, and notes the others. */
  look(state: State, passedMs: number, advances: Advances): Attempt[] {
    this.#looks++;
    const attempts = this.attempts(state).map((one) => {
      const silence = this.#measure(state, one, passedMs, advances);
      if (silence.hasAdvanced) advances.note(one.job, one.worker.number);
      return { ...one, silence };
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
        const known = this.of(number, task);
        const silence = known?.attempt === attempt ? known : undefined;
        const isQueued =
          worker.aheadCount > 0 &&
          hasSettled(silence) &&
          !this.#signals.isStarted(worker.number, [number, task, attempt]);
        found.push({ job, task, worker, isQueued, silence });
      }
    }
    if (!found.some(({ isQueued }) => isQueued)) return found;
    // If nothing has started in its places, an attempt has nothing to wait for.
    const awake = found.filter(({ job, task, isQueued }) => !isQueued && !isAsleep(job, task));
    const taken = new Set(awake.map(({ job }) => placesKey(worker, job.spec)));
    return found.map((one) => {
      return { ...one, isQueued: one.isQueued && taken.has(placesKey(worker, one.job.spec)) };
    });
  }

  #measure(
    state: State,
    { job, task, worker, isQueued }: Attempt,
    passedMs: number,
    advances: Advances,
  ): Silence {
    const attempt = attemptOf(job.tasks, task);
    const save = job.saves?.byTask.get(task)?.at(-1);
    const saved = save ? `${save.attempt}.${save.step}` : "";
    const signs = this.#signals.signsOf(worker.number, job.number, task);
    const silence = this.#silenceOf(job.number, task);
    const isNew = silence.attempt === 0;
    const isReplaced = silence.attempt !== attempt;
    if (isReplaced) {
      silence.attempts++;
      Object.assign(silence, { attempt, assignedMs: 0, awaited: [] });
    } else silence.assignedMs += passedMs;
    const silentMs = silence.ms + passedMs;
    if (isQueued) silence.lostMs = 0;
    else if (isReplaced && silence.attempts > freshAttemptsMax) silence.lostMs += silentMs;
    silence.ms = isReplaced || isQueued ? 0 : silentMs;
    const isFresh = (sign: keyof Signs) =>
      signs[sign] !== undefined && signs[sign] !== silence.signs[sign];
    const ended = silence.awaited.filter((number) => state.jobs.peek(number)?.ended !== "");
    const hasSaved = !isNew && saved !== "" && saved !== silence.saved;
    if (hasSaved) this.#signals.renewClimbs(job.number, task);
    const hasAdvanced =
      silence.isAdvancing ||
      hasSaved ||
      isFresh("advancedAt") ||
      ended.some((number) => advances.has(number));
    // However its wait has ended, the attempt needs time to continue.
    if (hasAdvanced || ended.length > 0)
      Object.assign(silence, { ms: 0, lostMs: 0, attempts: 1, awaited: [] });
    const hasPrinted = isFresh("printedAt");
    Object.assign(silence, {
      saved,
      signs,
      hasAdvanced,
      hasPrinted,
      isAdvancing: false,
      look: this.#looks,
    });
    const awaited = firstFew(this.#awaitedBy(job, task));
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

  *#awaitedBy({ number, flow }: Job, task: number): Generator<number> {
    for (const child of flow?.families.get(task)?.waits ?? []) if (isChildWait(child)) yield child;
    yield* this.#signals.awaitedBy(number, task);
  }
}

/** The two are not added, because a healthy attempt needs its full time however many were lost before it. */
export function silentMsOf(silence: Readonly<Silence> | undefined): number {
  return silence ? Math.max(silence.ms, silence.lostMs) : 0;
}

/** Whether the attempt has lasted long enough for the leader to know whether it has started. */
export function hasSettled(silence: Readonly<Silence> | undefined): boolean {
  return (silence?.assignedMs ?? 0) >= startReportedMs;
}

/** The first of the items that fit, as far as they can stand for the rest. */
export function firstFew<T>(items: Iterable<T>, fits: (item: T) => boolean = () => true): T[] {
  const first: T[] = [];
  for (const item of items) if (fits(item) && first.push(item) === awaitedMax) break;
  return first;
}

function newSilence(): Silence {
  const times = { assignedMs: 0, ms: 0, lostMs: 0, awaitedAgeMs: 0 };
  const signs = { saved: "", signs: {}, hasAdvanced: false, hasPrinted: false, isAdvancing: false };
  return { attempt: 0, attempts: 0, awaited: [], look: 0, ...times, ...signs };
}

function isReady({ jobs }: State, number: number, task: number): boolean {
  const job = jobs.peek(number);
  return job !== undefined && stateOf(job.tasks, task) === taskState.ready;
}
