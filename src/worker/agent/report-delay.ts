// Lets the successes of a job's short commands share a report.
//
// A slot returns short functions in batches, but commands one by one. A report for each would cost the leader a commit
// and the client a wakeup, which together take longer than the command.
//
// A success is delayed only while more tasks of its job are queued on this worker. So the delay never postpones the end
// of a job or leaves a slot idle. Any other outcome is reported immediately, along with the delayed successes.

import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import type { SlotOutcome } from "../slots/executor.ts";
import type { Jobs, WorkerJob } from "./jobs.ts";

/** The leader refills a worker's queue when it is half empty, and must learn of that before the rest has run. */
const delayMs = limits.aheadMs / 4;

export class ReportDelay {
  readonly #clock: Clock;
  readonly #jobs: Pick<Jobs, "get">;
  readonly #onDue: () => void;
  readonly #waiting: WorkerJob[] = [];
  #isDue = false;
  #cancelTimer: CancelTimer | undefined;

  constructor(clock: Clock, jobs: Pick<Jobs, "get">, onDue: () => void) {
    this.#clock = clock;
    this.#jobs = jobs;
    this.#onDue = onDue;
  }

  /** Notes outcomes that go into the next report. */
  add(outcomes: readonly SlotOutcome[]): void {
    for (const outcome of outcomes) {
      const job = mayWait(outcome) && this.#jobs.get(outcome.given.job.number);
      if (!job) return this.expire();
      if (!this.#waiting.includes(job)) this.#waiting.push(job);
    }
  }

  /** Makes the next report due. */
  expire(): void {
    this.#isDue = true;
  }

  /** Returns whether the report can wait. If so, `onDue` is called when its time is up. */
  postpone(): boolean {
    if (this.#isDue || this.#waiting.length === 0) return false;
    if (this.#waiting.some(({ queued }) => queued === 0)) return false;
    this.#cancelTimer ??= this.#clock.after(delayMs, () => {
      this.expire();
      this.#onDue();
    });
    return true;
  }

  get isPostponing(): boolean {
    return this.#cancelTimer !== undefined;
  }

  /** Call this when the outcomes have been reported. */
  reset(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#waiting.length = 0;
    this.#isDue = false;
  }
}

function mayWait({ given, code, micros }: SlotOutcome): boolean {
  // If the next command kills the worker, the unreported attempt is charged (W9). That must not happen to a task twice.
  if (given.attempt > 1) return false;
  const isShortCommand = given.job.code.kind === "command" && micros < delayMs * 1_000;
  return isShortCommand && code === endReasons.succeeded.code;
}
