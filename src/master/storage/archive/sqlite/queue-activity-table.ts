// The table of queue activity: how many jobs were submitted to each queue and how many ended, per time bucket (a
// `step` in the code). Only the buckets that a series shows are kept, so a queue has a few hundred rows at most.

import type { JobCounts } from "../summary-reads.ts";
import { activityOf, activitySpans, type ActivityQuery } from "../queue-activity.ts";
import type { QueueActivity, QueueStep } from "../queue-activity.ts";
import type { ArchiveConnection } from "./connection.ts";

/** Every other step is a multiple of this one. */
const shortestMs = activitySpans["15m"].stepMs;

export class QueueActivityTable {
  readonly #statements: ReturnType<typeof prepareAll>;
  /** The counts of the current step that are not written yet, by queue and stored state. */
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
      const step = Math.floor(this.#from / stepMs);
      for (const [queue, counts] of this.#counts) add.run(stepMs, queue, step, ...counts);
      removeBefore.run(stepMs, step - points);
    }
    this.drop();
  }

  drop(): void {
    this.#counts.clear();
  }

  /** Deletes the steps that began after a time. */
  takeBack(wall: number): void {
    this.#statements.removeAfter.run(wall);
  }

  activity(query: ActivityQuery, totals: ReadonlyMap<string, JobCounts>): QueueActivity[] {
    const { stepMs } = activitySpans[query.span];
    const steps = this.#statements.steps.all(stepMs, JSON.stringify(query.queues)) as QueueStep[];
    return activityOf(query, steps, totals);
  }
}

function prepareAll({ db }: ArchiveConnection) {
  const more = [0, 1, 2, 3].map((state) => `n${state} = n${state} + excluded.n${state}`);
  return {
    add: db.prepare(
      `INSERT INTO queue_steps VALUES (?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET ${more.join()}`,
    ),
    removeBefore: db.prepare("DELETE FROM queue_steps WHERE ms = ? AND step < ?"),
    removeAfter: db.prepare("DELETE FROM queue_steps WHERE ms * step > ?"),
    steps: db.prepare(
      "SELECT queue, step, n0 AS submitted, n1 AS succeeded, n2 AS failed, n3 AS cancelled " +
        "FROM queue_steps WHERE ms = ? AND queue IN (SELECT value FROM json_each(?))",
    ),
  };
}
