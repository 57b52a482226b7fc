// The table of queue activity: how many jobs were submitted to each queue and how many ended, per time bucket.
// Only the buckets that a series shows are kept, so a queue has a few hundred rows at most.

import type { Backlogs } from "../named/task-activity.ts";
import type { JobCounts } from "../summary-reads.ts";
import { activityOf, activitySpans, type ActivityQuery } from "../queue-activity.ts";
import type { QueueActivity, QueueBucket } from "../queue-activity.ts";
import type { ArchiveConnection } from "./connection.ts";

/** Every other bucket is a multiple of this one. */
const shortestMs = activitySpans["15m"].stepMs;

export class QueueActivityTable {
  readonly #statements: ReturnType<typeof prepareAll>;
  /** The counts of the current bucket that are not written yet, by queue and stored state. */
  readonly #counts = new Map<string, number[]>();
  #from = 0;

  constructor(connection: ArchiveConnection) {
    this.#statements = prepareAll(connection);
  }

  count(queue: string, state: number, wall: number): void {
    if (wall < this.#from || wall >= this.#from + shortestMs) {
      this.flush();
      this.#from = wall - (wall % shortestMs);
    }
    let counts = this.#counts.get(queue);
    if (!counts) this.#counts.set(queue, (counts = [0, 0, 0, 0]));
    counts[state] = (counts[state] ?? 0) + 1;
  }

  flush(): void {
    if (this.#counts.size === 0) return;
    const { add, removeBefore } = this.#statements;
    for (const { stepMs, points } of Object.values(activitySpans)) {
      const bucket = Math.floor(this.#from / stepMs);
      for (const [queue, counts] of this.#counts) add.run(stepMs, queue, bucket, ...counts);
      removeBefore.run(stepMs, bucket - points);
    }
    this.drop();
  }

  /** Keeps the peak of each bucket. It has a table of its own. */
  sample(wall: number, backlogs: Backlogs): void {
    const { addPeak, removePeaksBefore } = this.#statements;
    for (const { stepMs, points } of Object.values(activitySpans)) {
      const bucket = Math.floor(wall / stepMs);
      for (const [queue, ready] of backlogs) addPeak.run(stepMs, bucket, queue, ready);
      removePeaksBefore.run(stepMs, bucket - points);
    }
  }

  drop(): void {
    this.#counts.clear();
  }

  /**
   * Discards what was counted after a time. The bucket that contains that time is recounted from the job rows, which must
   * already have been rewound. The recount misses jobs that have been pruned or deleted.
   */
  takeBack(wall: number): void {
    const { removeAfter, removePeaksAfter, recount } = this.#statements;
    removeAfter.run(wall);
    removePeaksAfter.run(wall);
    for (const { stepMs } of Object.values(activitySpans)) {
      const bucket = Math.floor(wall / stepMs);
      recount.run({ $ms: stepMs, $bucket: bucket, $from: bucket * stepMs, $to: wall });
    }
  }

  activity(query: ActivityQuery, totals: ReadonlyMap<string, JobCounts>): QueueActivity[] {
    const { stepMs } = activitySpans[query.span];
    const { buckets, peaks } = this.#statements;
    const rows = [buckets, peaks].flatMap((read) => read.all(stepMs, JSON.stringify(query.queues)));
    return activityOf(query, rows as unknown as QueueBucket[], totals);
  }
}

/** The stored schema calls a bucket a step. */
function prepareAll({ db }: ArchiveConnection) {
  const more = [0, 1, 2, 3].map((state) => `n${state} = n${state} + excluded.n${state}`);
  const inBucket = (column: string) => `${column} BETWEEN $from AND $to`;
  const ends = [1, 2, 3].map((state) => `sum(state = ${state} AND ${inBucket("ended")})`);
  return {
    add: db.prepare(
      `INSERT INTO queue_steps VALUES (?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET ${more.join()}`,
    ),
    removeBefore: db.prepare("DELETE FROM queue_steps WHERE ms = ? AND step < ?"),
    removeAfter: db.prepare("DELETE FROM queue_steps WHERE ms * (step + 1) > ?"),
    // The first item of a group's text is its queue.
    recount: db.prepare(
      `INSERT INTO queue_steps SELECT $ms, text ->> 0 AS queue, $bucket, sum(${inBucket("created")}), ${ends.join()} ` +
        "FROM job_rows JOIN job_groups ON job_groups.id = job_group " +
        `WHERE ${inBucket("created")} OR ${inBucket("ended")} GROUP BY queue`,
    ),
    buckets: db.prepare(
      "SELECT queue, step AS bucket, n0 AS submitted, n1 AS succeeded, n2 AS failed, n3 AS cancelled " +
        "FROM queue_steps WHERE ms = ? AND queue IN (SELECT value FROM json_each(?))",
    ),
    addPeak: db.prepare(
      "INSERT INTO queue_backlogs VALUES (?, ?, ?, ?) " +
        "ON CONFLICT DO UPDATE SET ready = excluded.ready WHERE excluded.ready > ready",
    ),
    removePeaksBefore: db.prepare("DELETE FROM queue_backlogs WHERE ms = ? AND step < ?"),
    removePeaksAfter: db.prepare("DELETE FROM queue_backlogs WHERE ms * step > ?"),
    peaks: db.prepare(
      "SELECT queue, step AS bucket, ready FROM queue_backlogs " +
        "WHERE ms = ? AND queue IN (SELECT value FROM json_each(?))",
    ),
  };
}
