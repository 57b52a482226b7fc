// Finds the tasks that are down: work waits for them, and they have had no worker, or only failures, for their
// queue's `stallAfter` (X32). `NoWorker`, `NothingFits` and `TaskFailing` state the same facts much earlier.
//
// Owns: when each outage began. Every master tracks that, and one that has just started takes it from the open alerts.

import type { Effect } from "../../../core/effect.ts";
import { frontOf } from "../../../core/wait-queue.ts";
import { workOfNamedTask } from "../../../core/jobs/phases.ts";
import { stallAfterMs } from "../../../core/jobs/queue.ts";
import { regularWorkers } from "../../../core/on-worker.ts";
import { hasCode } from "../../../core/placement/filters.ts";
import { isTaken } from "../../../core/placement/takes.ts";
import type { Job, State } from "../../../core/state.ts";
import { alertKey } from "../../../core/alerts/alert.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Alert, FactsOf } from "../../../protocol/model/alerts.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { drillQueue } from "../../../protocol/model/drills.ts";
import { lasting, shortId } from "../../../text/format.ts";
import { measuresOf, type Measure } from "../../storage/archive/named/measures.ts";
import type { FailingTask } from "../../storage/archive/named/recent-jobs.ts";
import { raise } from "./raise.ts";

type Outage = FactsOf["TaskDown"] & { readonly task: string; firstAt: number };

/** The failures of a named task since its last success. */
interface Failures {
  firstAt: number;
  lastAt: number;
  lastJob: string;
  /** The furthest that a failed job has got, as in a `Measure`. */
  position: number;
  /** The first few jobs. One or two may only have bad inputs. */
  readonly jobs: Set<number>;
  readonly queues: Set<string>;
  /** Keeps the outage open while all remaining jobs happen to be running. */
  isDown: boolean;
}

/** Bounds the classes and workers that one poll visits. */
const visitsMax = 100_000;
/** A poll that is later than this follows a sleep or a freeze of this master, which does not count (L7). */
const gapMs = 5_000;

export class TaskOutages {
  readonly #clock: Clock;
  readonly #failures = new Map<string, Failures>();
  /** By queue and task, including those that are still within their bound. */
  #unserved = new Map<string, Outage>();
  #down: readonly Outage[] = [];
  /** The wall-clock time from which this master has seen every attempt end. */
  readonly #startWall: number;
  #term = -1;
  #polledAt: number;
  /** No outage begins before this time, because workers need time to find a master that has just started. */
  readonly #settledAt: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startWall = clock.wall();
    this.#polledAt = clock.now();
    this.#settledAt = clock.now() + pastLimits.alertGraceMs;
  }

  /** The names of the tasks that were down at the last poll. */
  get tasks(): string[] {
    return this.#down.map(({ task }) => task);
  }

  /** Whether no outage is being timed. */
  get isIdle(): boolean {
    return this.#failures.size + this.#unserved.size === 0;
  }

  alerts(): Alert[] {
    return this.#down.map(({ task, firstAt, ...facts }) => {
      const firstMs = this.#clock.now() - firstAt;
      const cause = facts.hasWorker ? "only failures" : "no worker";
      const text = `Task ${task} is down: it has had ${cause} for ${lasting(firstMs)}, and work waits for it in queue "${facts.queue}".`;
      const [hint, link] = [`skein why ${shortId(facts.job)}`, `/jobs/${facts.job}`];
      const ages = { firstMs, lastMs: 0 };
      return raise("TaskDown", text, { about: task, hint, link, facts, ages });
    });
  }

  performed(state: State, effects: readonly Effect[]): void {
    if (this.#failures.size === 0 && !effects.some((one) => isFailure(state, one))) return;
    for (const measure of measuresOf(state, effects)) {
      const { kind, task, position } = measure;
      if (kind === "attemptFailed") this.#failed(state, measure);
      // A suspension counts only beyond the point of failure, because new jobs of a workflow whose last step always fails
      // still reach its earlier waits.
      const hasPassed =
        kind === "attemptSuspended" && position > (this.#failures.get(task)?.position ?? 0);
      if (hasPassed || kind === "attemptSucceeded") this.#failures.delete(task);
    }
  }

  /** Call this after each change of the state, and once per second unless `isIdle`. `failing` is the archive's verdict. */
  poll(state: State, failing: readonly FailingTask[]): void {
    const now = this.#clock.now();
    if (now - this.#polledAt > gapMs) this.#postpone(now - this.#polledAt);
    this.#polledAt = now;
    const isNewTerm = state.term !== this.#term;
    this.#term = state.term;
    if (isNewTerm) this.#inheritFailures(state, failing);
    this.#trackUnserved(state, isNewTerm);
    const unserved = [...this.#unserved.values()].filter(
      ({ queue, firstAt }) => now - firstAt >= stallAfterMs(state, queue),
    );
    const failed = [...this.#failures].flatMap(
      ([task, one]) => this.#judge(state, task, one) ?? [],
    );
    const down = [...new Map([...failed, ...unserved].map((one) => [one.task, one])).values()];
    const isOpen = ({ task }: Outage) =>
      state.alerts.has(alertKey({ name: "TaskDown", about: task }));
    this.#down = now < this.#settledAt ? down.filter(isOpen) : down;
  }

  #postpone(ms: number): void {
    for (const outage of [...this.#unserved.values(), ...this.#failures.values()])
      outage.firstAt = Math.min(this.#clock.now(), outage.firstAt + ms);
  }

  #failed(state: State, { task, job, id, position }: Measure): void {
    const failures = this.#failuresOf(task, id);
    failures.lastAt = this.#clock.now();
    failures.position = Math.max(failures.position, position);
    if (failures.jobs.size < pastLimits.failingJobsMin) failures.jobs.add(job);
    const queue = state.jobs.peek(job)?.spec.queue;
    if (queue !== undefined) failures.queues.add(queue);
  }

  #failuresOf(task: string, lastJob: string): Failures {
    const now = this.#clock.now();
    const failures = this.#failures.get(task) ?? {
      firstAt: now,
      lastAt: now,
      lastJob,
      position: 0,
      jobs: new Set(),
      queues: new Set(),
      isDown: false,
    };
    this.#failures.set(task, failures);
    failures.lastJob = lastJob;
    return failures;
  }

  #inheritFailures({ alerts }: State, failing: readonly FailingTask[]): void {
    for (const { task, since, lastAt, lastJob, jobs, failed, retrying } of failing) {
      if (this.#clock.wall() - lastAt > pastLimits.stallAfterMs) continue;
      if (since < this.#startWall && failed + retrying === jobs)
        this.#failuresOf(task, lastJob).firstAt = this.#timeOf(since);
    }
    for (const { name, about, since, facts } of alerts.values()) {
      if (name !== "TaskDown" || !facts?.["hasWorker"] || since >= this.#startWall) continue;
      const failures = this.#failuresOf(about, String(facts["job"]));
      failures.firstAt = this.#timeOf(since);
      failures.isDown = true;
      failures.queues.add(String(facts["queue"]));
    }
  }

  #trackUnserved(state: State, inherits: boolean): void {
    const before = this.#unserved;
    this.#unserved = new Map();
    for (const { id, spec } of unservedJobs(state)) {
      const { queue, task } = spec;
      const key = `${queue} ${task}`;
      const recordedAt = inherits ? this.#timeOf(unservedSince(state, task)) : Infinity;
      const firstAt = Math.min(before.get(key)?.firstAt ?? this.#clock.now(), recordedAt);
      this.#unserved.set(key, { task, queue, job: id, hasWorker: false, firstAt });
    }
  }

  #judge(state: State, task: string, failures: Failures): Outage | undefined {
    const now = this.#clock.now();
    const { firstAt, lastAt, lastJob, jobs, queues } = failures;
    const { ready, retrying, running } = workOfNamedTask(state, task).tasks;
    const [queue] = [...queues]
      .filter((name) => !state.queues.get(name)?.paused)
      .toSorted((a, b) => stallAfterMs(state, a) - stallAfterMs(state, b));
    if (ready + retrying + running === 0 || (queues.size > 0 && queue === undefined)) {
      // Last night's failures say nothing about the next job.
      if (now - lastAt >= pastLimits.alertResolveMs) this.#failures.delete(task);
      return undefined;
    }
    if (queue === undefined) return undefined;
    const boundMs = stallAfterMs(state, queue);
    if (now - firstAt < boundMs) return undefined;
    // One burst of failures, followed by long backoffs or long healthy attempts, is not an outage.
    const keepsFailing = jobs.size >= pastLimits.failingJobsMin && lastAt - firstAt >= boundMs / 2;
    failures.isDown ||= keepsFailing && ready + retrying > 0;
    return failures.isDown ? { task, queue, job: lastJob, hasWorker: true, firstAt } : undefined;
  }

  #timeOf(wall: number): number {
    return this.#clock.now() - (this.#clock.wall() - wall);
  }
}

function isFailure({ jobs }: State, effect: Effect): boolean {
  if (effect.kind === "attempt") return effect.charged;
  return effect.kind === "jobEnded" && jobs.peek(effect.job)?.ended === "failed";
}

/**
 * The first ready job of each class without a worker. Amounts and labels are ignored, and any worker counts for a
 * submitted job, because one job with wrong needs must not fail a health check of the whole cluster.
 */
function* unservedJobs(state: State): Generator<Job> {
  if (state.classes.size === 0) return;
  const workers = regularWorkers(state).filter((worker) => worker.state === "active");
  let visits = 0;
  for (const own of state.classes.values()) {
    if (visits++ > visitsMax) return;
    const job = frontOf(own);
    if (!job || job.spec.serves || own.queue === drillQueue) continue;
    if (state.queues.get(own.queue)?.paused) continue;
    const hasWorker = workers.some((worker) => {
      visits++;
      if (job.spec.code.kind !== "app") return true;
      return hasCode(state, job, worker) && isTaken(worker.info.takes, job.spec);
    });
    if (!hasWorker) yield job;
  }
}

/** The wall-clock time since which the journal shows the task without a worker, or Infinity. */
function unservedSince({ alerts }: State, task: string): number {
  const since = (name: string, about: string) =>
    alerts.get(alertKey({ name, about }))?.since ?? Infinity;
  return Math.min(since("NoWorker", ""), since("NothingFits", task), since("TaskDown", task));
}
