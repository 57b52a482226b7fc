// The tables of named tasks: their figures in each time bucket, and their recent jobs. Both
// change in memory, and are written with the commit that covers their batches. So a replay counts nothing twice.

import { limits } from "../../../../protocol/limits.ts";
import type { Measure } from "../named/measures.ts";
import { failingAmong, noRecentJobs, noteMeasure } from "../named/recent-jobs.ts";
import type { FailingTask, RecentJobs } from "../named/recent-jobs.ts";
import { countBacklogs, countMeasure, taskSeriesOf, taskSpans } from "../named/task-activity.ts";
import type { Backlogs, Bucket, TaskActivityQuery, TaskSeries } from "../named/task-activity.ts";
import type { ArchiveConnection } from "./connection.ts";

interface OpenBucket {
  readonly stepMs: number;
  readonly points: number;
  readonly number: number;
  readonly bucket: Bucket;
}

/** Every other bucket is a multiple of this one. */
const shortestMs = taskSpans["15m"].stepMs;

export class TaskActivityTable {
  readonly #statements: ReturnType<typeof prepareAll>;
  /** The latest bucket of each span, and whether they differ from their rows. */
  #open: readonly OpenBucket[] = [];
  #from = -Infinity;
  #isDirty = false;
  /** The latest time that they have counted. */
  #lastWall = 0;
  /** The task that has not run for the longest time comes first. */
  #recent = new Map<string, RecentJobs>();
  #changed = new Set<string>();
  /** A task has begun or ceased to fail since the last commit. */
  hasNews = false;

  constructor(connection: ArchiveConnection) {
    this.#statements = prepareAll(connection);
    this.drop();
  }

  get failing(): FailingTask[] {
    return failingAmong(this.#recent);
  }

  count(wall: number, measures: readonly Measure[]): void {
    const open = this.#openAt(wall);
    for (const measure of measures) {
      for (const { bucket } of open) countMeasure(bucket, measure);
      const recent = this.#recent.get(measure.task) ?? this.#begin(measure.task);
      const { began } = recent;
      if (noteMeasure(recent, measure, wall)) this.#changed.add(measure.task);
      if (recent.began !== began) this.hasNews = true;
    }
  }

  sample(wall: number, backlogs: Backlogs): void {
    for (const { bucket } of this.#openAt(wall)) countBacklogs(bucket, backlogs);
  }

  commit(): void {
    this.#writeBuckets();
    for (const task of this.#changed) {
      const recent = this.#recent.get(task);
      if (!recent) continue;
      this.#statements.setRecent.run(task, JSON.stringify(recent));
      this.#recent.delete(task);
      this.#recent.set(task, recent);
    }
    this.#changed = new Set();
    this.hasNews = false;
  }

  /** Discards the changes in memory, and reloads the committed state. */
  drop(): void {
    const rows = this.#statements.recent.all() as { task: string; json: string }[];
    this.#recent = new Map(rows.map(({ task, json }) => [task, JSON.parse(json) as RecentJobs]));
    this.#changed = new Set();
    this.#open = [];
    this.#from = -Infinity;
    this.#isDirty = this.hasNews = false;
  }

  /** Deletes the rows that have counted anything after a time. The replay would count it again. */
  takeBack(wall: number): void {
    this.#statements.removeAfter.run(wall);
    this.#statements.removeRecentAfter.run(wall);
    this.drop();
  }

  activity(query: TaskActivityQuery): TaskSeries {
    return taskSeriesOf(query, (stepMs, number) => {
      const open = this.#open.find((one) => one.stepMs === stepMs && one.number === number);
      return open?.bucket ?? this.#read(stepMs, number);
    });
  }

  #openAt(wall: number): readonly OpenBucket[] {
    if (wall < this.#from || wall >= this.#from + shortestMs) {
      this.#writeBuckets();
      this.#from = this.#lastWall = wall - (wall % shortestMs);
      this.#open = Object.values(taskSpans).map(({ stepMs, points }) => {
        const number = Math.floor(wall / stepMs);
        return { stepMs, points, number, bucket: this.#read(stepMs, number) };
      });
    }
    this.#isDirty = true;
    this.#lastWall = Math.max(this.#lastWall, Math.floor(wall));
    return this.#open;
  }

  #read(stepMs: number, number: number): Bucket {
    const row = this.#statements.bucket.get(stepMs, number) as { json: string } | undefined;
    return new Map(row && JSON.parse(row.json));
  }

  #writeBuckets(): void {
    if (!this.#isDirty) return;
    for (const { stepMs, points, number, bucket } of this.#open) {
      this.#statements.setBucket.run(stepMs, number, this.#lastWall, JSON.stringify([...bucket]));
      this.#statements.removeBefore.run(stepMs, number - points);
    }
    this.#isDirty = false;
  }

  #begin(task: string): RecentJobs {
    if (this.#recent.size >= limits.activeTasksMax) this.#forgetOne();
    const recent = noRecentJobs();
    this.#recent.set(task, recent);
    return recent;
  }

  /** Evicts the least recently run task that is not failing. If all are failing, it evicts the least recently run task. */
  #forgetOne(): void {
    let idlest: string | undefined;
    for (const [task, { began }] of this.#recent) {
      if (!began || idlest === undefined) idlest = task;
      if (!began) break;
    }
    this.#recent.delete(idlest ?? "");
    this.#statements.removeRecent.run(idlest ?? "");
  }
}

/** The stored schema calls a bucket a step. */
function prepareAll({ db }: ArchiveConnection) {
  return {
    bucket: db.prepare("SELECT json FROM task_steps WHERE ms = ? AND step = ?"),
    setBucket: db.prepare(
      "INSERT INTO task_steps VALUES (?, ?, ?, ?) ON CONFLICT DO UPDATE " +
        "SET last_wall = max(last_wall, excluded.last_wall), json = excluded.json",
    ),
    removeBefore: db.prepare("DELETE FROM task_steps WHERE ms = ? AND step < ?"),
    removeAfter: db.prepare("DELETE FROM task_steps WHERE last_wall > ?"),
    recent: db.prepare("SELECT task, json FROM task_recent ORDER BY rowid"),
    setRecent: db.prepare("INSERT OR REPLACE INTO task_recent VALUES (?, ?)"),
    removeRecent: db.prepare("DELETE FROM task_recent WHERE task = ?"),
    removeRecentAfter: db.prepare("DELETE FROM task_recent WHERE json ->> '$.jobs[#-1].wall' > ?"),
  };
}
