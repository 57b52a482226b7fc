// The figures of named tasks for the archive in memory.

import type { Measure } from "./measures.ts";
import { failingAmong, noRecentJobs, noteMeasure, type RecentJobs } from "./recent-jobs.ts";
import { countBacklogs, countMeasure, taskSeriesOf, taskSpans } from "./task-activity.ts";
import type { Backlogs, Step, TaskActivityQuery, TaskFigures } from "./task-activity.ts";

export class MemoryTasks implements TaskFigures {
  readonly #steps = new Map<string, Step>();
  readonly #recent = new Map<string, RecentJobs>();
  protected readonly queueSamples: { queue: string; wall: number; ready: number }[] = [];

  get failingTasks() {
    return failingAmong(this.#recent);
  }

  countMeasures(wall: number, measures: readonly Measure[]): void {
    for (const measure of measures) {
      for (const step of this.#stepsAt(wall)) countMeasure(step, measure);
      const recent = this.#recent.get(measure.task) ?? noRecentJobs();
      this.#recent.set(measure.task, recent);
      noteMeasure(recent, measure, wall);
    }
  }

  sampleBacklogs(wall: number, backlogs: Backlogs, ofQueues: Backlogs = []): void {
    for (const [queue, ready] of ofQueues) this.queueSamples.push({ queue, wall, ready });
    for (const step of this.#stepsAt(wall)) countBacklogs(step, backlogs);
  }

  async taskActivity(query: TaskActivityQuery) {
    return taskSeriesOf(query, (stepMs, step) => this.#step(stepMs, step));
  }

  #stepsAt(wall: number): Step[] {
    const spans = Object.values(taskSpans);
    return spans.map(({ stepMs }) => this.#step(stepMs, Math.floor(wall / stepMs)));
  }

  #step(stepMs: number, number: number): Step {
    const step: Step = this.#steps.get(`${stepMs} ${number}`) ?? new Map();
    this.#steps.set(`${stepMs} ${number}`, step);
    return step;
  }
}
