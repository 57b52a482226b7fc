// Builds a queue's series from the jobs that were submitted and that ended in each step of time. The ready tasks
// are sampled. The unfinished jobs (`backlog`) follow from those of now, by undoing one step after the other.

import type { QueueActivityView } from "../../../protocol/summary-views.ts";
import { noJobs, type JobCounts } from "./summary-reads.ts";

export const activitySpans = {
  "15m": { stepMs: 10_000, points: 90 },
  "24h": { stepMs: 600_000, points: 144 },
} as const;

export interface ActivityQuery {
  readonly queues: readonly string[];
  readonly span: keyof typeof activitySpans;
  /** Wall clock time. The last point is the step that contains it. */
  readonly now: number;
}

export type QueueActivity = QueueActivityView["items"][number];

const columns = ["submitted", "succeeded", "failed", "cancelled"] as const;

export interface QueueStep extends Partial<Record<(typeof columns)[number] | "ready", number>> {
  readonly queue: string;
  /** The wall clock time divided by the length of a step. */
  readonly step: number;
}

/** A queue may have several rows for one step, in any order. */
export function activityOf(
  { queues, span, now }: ActivityQuery,
  steps: readonly QueueStep[],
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
  for (const row of steps) {
    const series = byName.get(row.queue);
    if (!series || row.step < first) continue;
    // The leader's clock may be ahead of this master's.
    const point = Math.min(row.step - first, points - 1);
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
