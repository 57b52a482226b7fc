// The figures of named tasks for the archive in memory.

import type { Measure } from "./measures.ts";
import { failingAmong, noRecentJobs, noteMeasure, type RecentJobs } from "./recent-jobs.ts";
import { countBacklogs, countMeasure, taskSeriesOf, taskSpans } from "./task-activity.ts";
import type { Backlogs, Bucket, TaskActivityQuery, TaskFigures } from "./task-activity.ts";

export class MemoryTasks implements TaskFigures {
  readonly #buckets = new Map<string, Bucket>();
  readonly #recent = new Map<string, RecentJobs>();
  protected readonly queueSamples: { queue: string; wall: number; ready: number }[] = [];

  get failingTasks() {
    return failingAmong(this.#recent);
  }

  countMeasures(wall: number, measures: readonly Measure[]): void {
    for (const measure of measures) {
      for (const bucket of this.#bucketsAt(wall)) countMeasure(bucket, measure);
      const recent = this.#recent.get(measure.task) ?? noRecentJobs();
      this.#recent.set(measure.task, recent);
      noteMeasure(recent, measure, wall);
    }
  }

  sampleBacklogs(wall: number, backlogs: Backlogs, ofQueues: Backlogs = []): void {
    for (const [queue, ready] of ofQueues) this.queueSamples.push({ queue, wall, ready });
    for (const bucket of this.#bucketsAt(wall)) countBacklogs(bucket, backlogs);
  }

  async taskActivity(query: TaskActivityQuery) {
    return taskSeriesOf(query, (stepMs, bucket) => this.#bucket(stepMs, bucket));
  }

  #bucketsAt(wall: number): Bucket[] {
    const spans = Object.values(taskSpans);
    return spans.map(({ stepMs }) => this.#bucket(stepMs, Math.floor(wall / stepMs)));
  }

  #bucket(stepMs: number, number: number): Bucket {
    const bucket: Bucket = this.#buckets.get(`${stepMs} ${number}`) ?? new Map();
    this.#buckets.set(`${stepMs} ${number}`, bucket);
    return bucket;
  }
}
