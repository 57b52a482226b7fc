// Counts the measures of named tasks in time buckets, and builds their series. It does no I/O.
// A bucket has the figures of all tasks, so a write touches two buckets and a read a few dozen, however many jobs ran.

import type { TaskActivity } from "../../../../protocol/apps/task-activity.ts";
import { limits } from "../../../../protocol/limits.ts";
import { addDuration, addDurations, quantileMs, type Durations } from "./durations.ts";
import type { Measure } from "./measures.ts";
import type { FailingTask } from "./recent-jobs.ts";

/** The buckets are longer than those of queues, because a page has hundreds of these charts and each is small. */
export const taskSpans = {
  "15m": { stepMs: 20_000, points: 45 },
  "24h": { stepMs: 1_800_000, points: 48 },
} as const;

export interface TasksMeasured {
  readonly kind: "measures";
  readonly measures: readonly Measure[];
}

/** The number of ready jobs of each task that has any, or of ready tasks in each queue. */
export type Backlogs = readonly (readonly [name: string, ready: number])[];

/** What an archive knows about named tasks, besides their jobs. */
export interface TaskFigures {
  /** As of the last commit, which follows soon after a task begins or ceases to fail. */
  readonly failingTasks: readonly FailingTask[];
  /** No batch says how many jobs are ready, so each master samples that. */
  sampleBacklogs(wall: number, backlogs: Backlogs, ofQueues?: Backlogs): void;
}

export interface TaskActivityReads {
  taskActivity(query: TaskActivityQuery): Promise<TaskSeries>;
}

export interface TaskActivityQuery {
  /** Each task comes with what the state knows about it, which decides its rank together with its series. */
  readonly tasks: readonly Pick<TaskActivity, "task" | "app" | "failing" | "unfinished">[];
  readonly span: keyof typeof taskSpans;
  /** Wall-clock time. The last point is the bucket that contains it. */
  readonly now: number;
  readonly limit: number;
  /** Leaves the failed attempts out of the run times. */
  readonly omitsFailedRuns?: boolean;
}

export interface TaskSeries extends Pick<TaskActivity, "attempts" | "failedAttempts"> {
  readonly from: number;
  readonly stepMs: number;
  /** The worst `limit` tasks. The columns beside them are the sums of all tasks. */
  readonly items: TaskActivity[];
  /** A bucket had no room for some task. */
  readonly isCut: boolean;
}

/** The archive stores these as JSON. */
export type Bucket = Map<string, Figures>;
type Figures = [counts: number[], wait: Durations, run: Durations, failedRun?: Durations];

// A bucket that an earlier release wrote lacks the later counters, so new ones go at the end.
const counterIndex = {
  enqueued: 0,
  succeeded: 1,
  failed: 2,
  attempts: 3,
  failedAttempts: 4,
  backlog: 5,
  deferrals: 6,
};
/** Stands for the tasks that a bucket has no room for. No task has this name. */
const overflow = "";

export function countMeasure(bucket: Bucket, { kind, task, count, micros }: Measure): void {
  if (kind === "cancelled") return;
  const figures = figuresIn(bucket, task);
  const [counts, wait, run] = figures;
  const add = (index: number) => void (counts[index] = (counts[index] ?? 0) + count);
  if (kind === "enqueued" || kind === "succeeded" || kind === "failed")
    return add(counterIndex[kind]);
  if (kind === "started") return addDuration(wait, micros, count);
  if (kind === "attemptDeferred") return add(counterIndex.deferrals);
  add(counterIndex.attempts);
  if (kind === "attemptFailed") add(counterIndex.failedAttempts);
  // An attempt that never began to run, or whose result was cached, has no run time.
  if (micros <= 0) return;
  addDuration(run, micros, count);
  if (kind === "attemptFailed") addDuration((figures[3] ??= []), micros, count);
}

export function countBacklogs(bucket: Bucket, backlogs: Backlogs): void {
  for (const [task, ready] of backlogs) {
    const [counts] = figuresIn(bucket, task);
    counts[counterIndex.backlog] = Math.max(counts[counterIndex.backlog] ?? 0, ready);
  }
}

function figuresIn(bucket: Bucket, task: string): Figures {
  const known = bucket.get(task);
  if (known) return known;
  if (task !== overflow && bucket.size >= limits.activeTasksMax) return figuresIn(bucket, overflow);
  const figures: Figures = [Object.values(counterIndex).map(() => 0), [], []];
  bucket.set(task, figures);
  return figures;
}

/** `bucketAt` takes the wall-clock time divided by the length of a bucket. */
export function taskSeriesOf(
  { tasks, span, now, limit, omitsFailedRuns = false }: TaskActivityQuery,
  bucketAt: (stepMs: number, bucket: number) => Bucket,
): TaskSeries {
  const { stepMs, points } = taskSpans[span];
  const first = Math.floor(now / stepMs) - points + 1;
  const buckets = Array.from({ length: points }, (_, point) => bucketAt(stepMs, first + point));
  const [attempts, failedAttempts] = [buckets.map(() => 0), buckets.map(() => 0)];
  const ranked = tasks.map((task) => {
    const own = { enqueued: 0, attempts: 0, failedAttempts: 0, deferrals: 0 };
    for (const [point, bucket] of buckets.entries()) {
      const counts = bucket.get(task.task)?.[0];
      if (!counts) continue;
      const [ended = 0, failed = 0] = [
        counts[counterIndex.attempts],
        counts[counterIndex.failedAttempts],
      ];
      own.enqueued += counts[counterIndex.enqueued] ?? 0;
      own.deferrals += counts[counterIndex.deferrals] ?? 0;
      own.attempts += ended;
      own.failedAttempts += failed;
      attempts[point] = (attempts[point] ?? 0) + ended;
      failedAttempts[point] = (failedAttempts[point] ?? 0) + failed;
    }
    const { retrying, ready } = task.unfinished;
    const failingRank = task.failing === null ? 0 : task.failing.version === null ? 1 : 2;
    const failedShare = own.failedAttempts / Math.max(1, own.attempts);
    return {
      task,
      ranks: [failingRank, failedShare, retrying, own.deferrals, ready, own.enqueued],
    };
  });
  const worst = ranked.toSorted((a, b) => byRanks(b.ranks, a.ranks)).slice(0, limit);
  const items = worst.map(({ task }) => seriesOf(task, buckets, omitsFailedRuns));
  const isCut = buckets.some((bucket) => bucket.has(overflow));
  return { from: first * stepMs, stepMs, items, attempts, failedAttempts, isCut };
}

function byRanks(a: readonly number[], b: readonly number[]): number {
  const at = a.findIndex((rank, index) => rank !== b[index]);
  return (a[at] ?? 0) - (b[at] ?? 0);
}

function seriesOf(
  task: TaskActivityQuery["tasks"][number],
  buckets: readonly Bucket[],
  omitsFailedRuns: boolean,
): TaskActivity {
  const figures = buckets.map((bucket) => bucket.get(task.task));
  const column = (index: number) => figures.map((one) => one?.[0][index] ?? 0);
  return {
    ...task,
    enqueued: column(counterIndex.enqueued),
    succeeded: column(counterIndex.succeeded),
    failed: column(counterIndex.failed),
    attempts: column(counterIndex.attempts),
    failedAttempts: column(counterIndex.failedAttempts),
    deferrals: column(counterIndex.deferrals),
    backlog: column(counterIndex.backlog).with(-1, task.unfinished.ready),
    wait: timesOf(figures.map((one) => one?.[1] ?? [])),
    run: timesOf(
      figures.map((one) => (one && omitsFailedRuns ? withoutFailures(one) : (one?.[2] ?? []))),
    ),
  };
}

function withoutFailures([, , run, failedRun = []]: Figures): Durations {
  const rest = [...run];
  addDurations(
    rest,
    failedRun.map((value, at) => (at % 2 === 0 ? value : -value)),
  );
  return rest.filter((_, at) => rest[at | 1] !== 0);
}

function timesOf(buckets: readonly Durations[]): TaskActivity["wait"] {
  const all: Durations = [];
  for (const bucket of buckets) addDurations(all, bucket);
  const points = buckets.map((bucket) => quantileMs(bucket, 0.95));
  return { p50: quantileMs(all, 0.5), p95: quantileMs(all, 0.95), points };
}
