// Counts failed attempts by their error, and failed tasks by their job.

import type { Job } from "../../../core/state.ts";
import { endReason } from "../../../protocol/model.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { describeError } from "../../storage/archive/error-kinds.ts";
import type { ErrorCount, FailedJob, Failures } from "../../point-in-time/incident-facts.ts";

export interface Failure {
  readonly code: number;
  readonly error: Uint8Array | null;
  /** The task has failed permanently. */
  readonly isLast: boolean;
}

/** The most distinct jobs and errors that are tracked, and the number of errors that a report names. */
const keptMax = 10_000;
const shownMax = 5;

export class FailureCount {
  readonly #jobs = new Map<string, FailedJob>();
  readonly #errors = new Map<string, ErrorCount>();
  /** It forgets a job when the state does, so any number of them can be counted. */
  readonly #counted = new WeakSet<Job>();
  #jobCount = 0;
  #attempts = 0;
  #tasks = 0;

  get attempts(): number {
    return this.#attempts;
  }

  add(of: Job, end: Failure): void {
    const { id, spec, createdWall: wall } = of;
    if (endReason(end.code).charged) this.#attempts++;
    const { detailed: message, kind } = describeError(end.code, end.error);
    const error = this.#errors.get(kind) ?? { message, count: 0 };
    if (error.count++ === 0 && this.#errors.size < keptMax) this.#errors.set(kind, error);
    if (!end.isLast) return;
    this.#tasks++;
    if (!this.#counted.has(of)) this.#jobCount++;
    this.#counted.add(of);
    const job = this.#jobs.get(id) ?? { id, task: spec.task, wall, failed: 0 };
    if (job.failed++ === 0 && this.#jobs.size < keptMax) this.#jobs.set(id, job);
  }

  result(): Failures {
    return {
      attempts: this.#attempts,
      tasks: this.#tasks,
      jobs: [...this.#jobs.values()]
        .toSorted((a, b) => b.failed - a.failed)
        .slice(0, pastLimits.reportJobsMax),
      jobCount: this.#jobCount,
      errors: [...this.#errors.values()].toSorted((a, b) => b.count - a.count).slice(0, shownMax),
    };
  }
}
