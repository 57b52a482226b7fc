// The metrics of named tasks that the leader counts as events happen.

import { limits } from "../../../protocol/limits.ts";
import type { Measure } from "../../storage/archive/named/measures.ts";
import { BoundedNames, other } from "./bounded-names.ts";
import type { Histogram } from "./histogram.ts";
import type { MetricCounter, Registry } from "./registry.ts";

const attemptOutcomes = {
  attemptSucceeded: "succeeded",
  attemptSuspended: "suspended",
  attemptFailed: "failed",
} as const;

export const outcomes = ["succeeded", "failed", "cancelled"] as const;

export class NamedMetrics {
  readonly tasks = new BoundedNames(limits.tasksShownMax);
  readonly bound = `At most ${limits.tasksShownMax} tasks are named; the rest are counted as "${other}".`;
  readonly #enqueued: MetricCounter;
  readonly #jobs: MetricCounter;
  readonly #attempts: MetricCounter;
  readonly #deferrals: MetricCounter;
  readonly #batches: MetricCounter;
  readonly #batchInputs: MetricCounter;
  readonly #wait: Histogram;
  readonly #run: Histogram;

  /** `bounds` are the buckets of the histograms, and `note` ends each help text. */
  constructor(registry: Registry, bounds: readonly number[], note: string) {
    const about = (name: string, help: string, ...labels: string[]) => {
      return { name, help: `${help} ${note} ${this.bound}`, labels: ["task", ...labels] };
    };
    this.#enqueued = registry.counter(about("skein_app_enqueued_total", "New named jobs."));
    this.#jobs = registry.counter(
      about("skein_app_jobs_total", "Finished named jobs, by outcome.", "outcome"),
    );
    const attempts = "Attempts of named jobs that succeeded, were suspended or failed.";
    this.#attempts = registry.counter(about("skein_app_attempts_total", attempts, "outcome"));
    const deferrals =
      "Attempts of named jobs that threw ctx.retryAfter without using up an attempt.";
    this.#deferrals = registry.counter(about("skein_app_deferrals_total", deferrals));
    const batches = "Runs of a task's input batches, by whether they were full or partial.";
    this.#batches = registry.counter(about("skein_app_batches_total", batches, "fill"));
    const inputs = "Inputs in the runs of a task's batches.";
    this.#batchInputs = registry.counter(about("skein_app_batch_inputs_total", inputs));
    const wait = "Time from a named job becoming ready to its assignment, for every attempt.";
    this.#wait = registry.histogram(about("skein_app_wait_seconds", wait), bounds);
    const run = "Run time of the attempts of named jobs.";
    this.#run = registry.histogram(about("skein_app_run_seconds", run), bounds);
  }

  startAtZero(names: Iterable<string>): void {
    for (const task of this.tasks.including(names)) {
      this.#enqueued.add(0, task);
      this.#deferrals.add(0, task);
      for (const outcome of outcomes) this.#jobs.add(0, task, outcome);
      for (const outcome of Object.values(attemptOutcomes)) this.#attempts.add(0, task, outcome);
    }
  }

  batchesAtZero(name: string): void {
    for (const isFull of [true, false]) this.countBatches(name, 0, 0, isFull);
  }

  countBatches(name: string, batches: number, inputs: number, isFull: boolean): void {
    const task = this.tasks.of(name);
    this.#batches.add(batches, task, isFull ? "full" : "partial");
    this.#batchInputs.add(inputs, task);
  }

  count({ kind, task: name, count, micros }: Measure): void {
    const task = this.tasks.of(name);
    switch (kind) {
      case "enqueued":
        return this.#enqueued.add(count, task);
      case "succeeded":
      case "failed":
      case "cancelled":
        return this.#jobs.add(count, task, kind);
      case "started":
        return this.#wait.at(task).observe(micros / 1e6, count);
      case "attemptSucceeded":
      case "attemptSuspended":
      case "attemptFailed":
        if (micros > 0) this.#run.at(task).observe(micros / 1e6, count);
        return this.#attempts.add(count, task, attemptOutcomes[kind]);
      case "attemptDeferred":
        return this.#deferrals.add(count, task);
      default:
        return kind satisfies never;
    }
  }
}
