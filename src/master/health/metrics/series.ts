// A time series of the last day, sampled from this master's state every ten seconds. Graphs therefore need no
// other program, and survive a failover. The series is kept in memory, so a restarted master begins with
// none.

import { attemptOf, sinceOf, unended } from "../../../core/columns.ts";
import type { WaitQueue, Queue, State, Worker } from "../../../core/state.ts";
import type { Clock } from "../../../lib/clock.ts";
import { onNextTick } from "../../../lib/deadline.ts";
import { drillQueue } from "../../../protocol/model/drills.ts";
import { servicesQueue } from "../../../protocol/model/services.ts";
import type { SeriesView } from "../../../protocol/chart-views.ts";
import { frontOf, scanWaitQueue } from "../../../core/wait-queue.ts";
import { permitsInUse } from "../../../core/hosted/permits.ts";
import { countPermits } from "../../../protocol/apps/permits.ts";
import { workIn, type Work } from "../../../core/jobs/phases.ts";

export interface SeriesSample {
  readonly wall: number;
  /** Totals since the cluster was created. */
  readonly succeeded: number;
  readonly failed: number;
  readonly waiting: number;
  readonly assigned: number;
  readonly ready: number;
  readonly delayed: number;
  readonly suspended: number;
  /** Whole cpus. */
  readonly used: number;
  readonly total: number;
  readonly oldestWaitMs: number;
}

const secondsKept = 11;
const stepMs = 10_000;
const pointsMax = 8_640;

export interface SeriesPorts {
  readonly clock: Clock;
  readonly peek: <T>(select: (state: State) => T) => T;
}

export class Series {
  readonly #ports: SeriesPorts;
  /** One sample per second, for the rates. */
  #seconds: SeriesSample[] = [];
  /** One sample every ten seconds. */
  #points: SeriesSample[] = [];
  #ticks = 0;
  #stop = () => {};

  constructor(ports: SeriesPorts) {
    this.#ports = ports;
    this.#tick();
  }

  stop(): void {
    this.#stop();
  }

  #tick(): void {
    const sample = this.#ports.peek((state) => sampleOf(state, this.#ports.clock.wall()));
    this.#seconds = [...this.#seconds.slice(1 - secondsKept), sample];
    if (this.#ticks++ % (stepMs / 1_000) === 0) {
      this.#points.push(sample);
      if (this.#points.length > pointsMax * 1.1) this.#points = this.#points.slice(-pointsMax);
    }
    this.#stop = onNextTick(this.#ports.clock, 1_000, () => this.#tick());
  }

  /** Tasks ended per second, over the last five seconds. */
  rates(): { readonly succeeded: number; readonly failed: number } {
    const last = this.#seconds.at(-1);
    const first = this.#seconds.at(-6) ?? this.#seconds[0];
    if (!last || !first || last.wall <= first.wall) return { succeeded: 0, failed: 0 };
    const seconds = (last.wall - first.wall) / 1_000;
    const per = (ended: number) => Math.max(0, Math.round((ended / seconds) * 10) / 10);
    return {
      succeeded: per(last.succeeded - first.succeeded),
      failed: per(last.failed - first.failed),
    };
  }

  view(span: "15m" | "24h"): SeriesView {
    const all = this.#points.slice(span === "15m" ? -91 : -pointsMax);
    // The first point only serves as the baseline for the differences.
    const points = all.slice(1);
    const gained = (pick: (sample: SeriesSample) => number) =>
      points.map((point, i) => Math.max(0, pick(point) - pick(all[i] ?? point)));
    return {
      from: points[0]?.wall ?? this.#ports.clock.wall(),
      stepMs,
      succeeded: gained(({ succeeded }) => succeeded),
      failed: gained(({ failed }) => failed),
      waiting: points.map(({ waiting }) => waiting),
      assigned: points.map(({ assigned }) => assigned),
      ready: points.map(({ ready }) => ready),
      delayed: points.map(({ delayed }) => delayed),
      suspended: points.map(({ suspended }) => suspended),
      used: points.map(({ used }) => used),
      total: points.map(({ total }) => total),
      oldestWaitMs: points.map(({ oldestWaitMs }) => oldestWaitMs),
    };
  }
}

function sampleOf(state: State, wall: number): SeriesSample {
  const { waiting, assigned } = inQueues(state);
  const { succeeded, failed } = state.totals;
  const used = cpus(state, "used");
  const total = cpus(state, "total");
  // The state's time stands still while nothing is appended.
  const oldestWaitMs = Math.round(oldestWait(state, state.time + Math.max(0, wall - state.wall)));
  const { ready, delayed, suspended } = clusterWork(state).tasks;
  const phases = { ready, delayed, suspended };
  return { wall, succeeded, failed, waiting, assigned, ...phases, used, total, oldestWaitMs };
}

/** The unfinished jobs and tasks of all queues of jobs. */
export function clusterWork(state: State): Work {
  return workIn(state, [...state.kinds.byQueue.keys()].filter(isJobQueue));
}

/**
 * The queues of jobs. Services are excluded, because replicas never end and their unused tasks wait for nothing, so
 * neither is pending work. Drills are excluded too.
 */
export function jobQueues({ queues }: State): Queue[] {
  return [...queues.values()].filter(({ name }) => isJobQueue(name));
}

export function isJobQueue(name: string): boolean {
  return name !== servicesQueue && name !== drillQueue;
}

export function inQueues(state: State): { readonly waiting: number; readonly assigned: number } {
  let waiting = 0;
  let assigned = 0;
  for (const queue of jobQueues(state)) {
    waiting += queue.waiting;
    assigned += queue.assigned;
  }
  return { waiting, assigned };
}

/** The assigned tasks that wait for children. */
export function sleepingTasks(state: State): number {
  return jobQueues(state).reduce((sum, { asleep }) => sum + asleep, 0);
}

/** The number of jobs that are versions of services and have not ended. */
export function openVersions({ queues }: State): number {
  return queues.get(servicesQueue)?.jobs ?? 0;
}

/** Sums the cpus of the workers that are neither lost nor gone. */
export function cpus(state: State, which: "total" | "used"): number {
  let sum = 0;
  for (const worker of state.workers.values()) {
    if (isHere(worker)) sum += worker[which].get("cpu") ?? 0;
  }
  return sum / 1_000;
}

/** Sums the permits of the hosted workers that are neither lost nor gone. Empty if there are none. */
export function hostedPermits(state: State): { readonly places?: { used: number; total: number } } {
  const hosted = [...state.workers.values()].filter((worker) => worker.hosted && isHere(worker));
  if (hosted.length === 0) return {};
  return { places: countPermits(hosted.flatMap((worker) => permitsInUse(state, worker))) };
}

export function isHere({ state }: Worker): boolean {
  return state !== "lost" && state !== "gone";
}

/** The longest wait of any job with ready tasks, or 0 if there is none. */
export function oldestWait(state: State, time: number): number {
  let since = time;
  for (const own of state.classes.values()) {
    const job = frontOf(own);
    if (job && !job.spec.serves && job.spec.queue !== drillQueue && unended(job) > 0)
      since = Math.min(since, waitingSince(own));
  }
  return Math.max(0, time - since);
}

/** Bounds the cost of a sample when many jobs resume together. */
const resumedJobsMax = 100;

/** A job that resumes or retries keeps its position in the queue, so one behind it may have waited longer. */
export function waitingSince(line: WaitQueue): number {
  let since = Infinity;
  for (const job of scanWaitQueue(line).take(resumedJobsMax)) {
    const isResumed = job.tasks.count === 1 && attemptOf(job.tasks, 0) > 0;
    if (!isResumed) return Math.min(since, Math.max(job.createdTime, job.wakeTime));
    since = Math.min(since, sinceOf(job, 0));
  }
  return since;
}
