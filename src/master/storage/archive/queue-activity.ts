// Builds a queue's series from the jobs that were submitted and that ended in each time bucket. The ready tasks
// are sampled. The unfinished jobs (`backlog`) are computed backward from the current count.

import type { QueueActivityView } from "../../../protocol/summary-views.ts";
import { noJobs, type JobCounts } from "./summary-reads.ts";

export const activitySpans = {
  "15m": { stepMs: 10_000, points: 90 },
  "24h": { stepMs: 600_000, points: 144 },
} as const;

export interface ActivityQuery {
  readonly queues: readonly string[];
  readonly span: keyof typeof activitySpans;
  /** Wall clock time. The last point is the bucket that contains it. */
  readonly now: number;
}

export type QueueActivity = Omit<QueueActivityView["items"][number], "stillFailed">;

const columns = ["submitted", "succeeded", "failed", "cancelled"] as const;

export interface QueueBucket extends Partial<Record<(typeof columns)[number] | "ready", number>> {
  readonly queue: string;
  /** The wall clock time divided by the length of a bucket. */
  readonly bucket: number;
}

/** A queue may have several rows for one bucket, in any order. */
export function activityOf(
  { queues, span, now }: ActivityQuery,
  buckets: readonly QueueBucket[],
  totals: ReadonlyMap<string, JobCounts>,
): QueueActivity[] {
  const { stepMs, points } = activitySpans[span];
  const first = Math.floor(now / stepMs) - points + 1;
  const zeros = () => Array.from({ length: points }, () => 0);
  const all = queues.map((queue) => ({
    queue,
    totals: totals.get(queue) ?? noJobs,
    from: first * stepMs,
    stepMs,
    submitted: zeros(),
    succeeded: zeros(),
    failed: zeros(),
    cancelled: zeros(),
    backlog: zeros(),
    ready: zeros(),
  }));
  const byName = new Map(all.map((one) => [one.queue, one]));
  for (const row of buckets) {
    const series = byName.get(row.queue);
    if (!series || row.bucket < first) continue;
    // The leader's clock may be ahead of this master's.
    const point = Math.min(row.bucket - first, points - 1);
    for (const name of columns) series[name][point] = (series[name][point] ?? 0) + (row[name] ?? 0);
    series.ready[point] = Math.max(series.ready[point] ?? 0, row.ready ?? 0);
  }
  for (const series of all) fillBacklog(series);
  return all;
}

function fillBacklog(series: QueueActivity): void {
  let backlog = series.totals.unfinished;
  for (let point = series.backlog.length - 1; point >= 0; point--) {
    series.backlog[point] = Math.max(0, backlog);
    for (const name of columns)
      backlog += (series[name][point] ?? 0) * (name === "submitted" ? -1 : 1);
  }
}
