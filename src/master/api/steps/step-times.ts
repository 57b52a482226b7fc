// Assigns the recorded tries of steps to their attempts, and converts their times to the masters' clock.
//
// A worker measures only durations, which count from the attempt's start. Every record of the attempt, and its end,
// reached the leader some time after the measurement, so each gives an upper bound for the start. The lowest bound is the
// best estimate, so a record that was delayed by an outage does not shift its step.

import { latestStartOf } from "../../../display/step-durations.ts";
import type { RunningStepView, TryView } from "../../../protocol/apps/step-views.ts";
import type { StepTiming } from "../../../protocol/model/steps.ts";
import type { JobView, TaskDetailView } from "../../../protocol/views.ts";
import type { ArchivedStep } from "../../storage/archive/step-records.ts";
import type { HeardStep } from "../../workers/hints.ts";

type Attempt = TaskDetailView["attempts"][number];

interface Known {
  readonly records: readonly ArchivedStep[];
  readonly long: readonly HeardStep[];
}

export class StepTimes {
  readonly #known: Known;
  readonly #attempts = new Map<number, Attempt>();
  readonly #ends: readonly { readonly attempt: number; readonly ended: number }[];
  readonly #starts = new Map<number, number>();
  /** The time of the batch in which a retry got its records. */
  readonly #inheritedAt: number;

  constructor(job: JobView, known: Known, attempts: readonly Attempt[]) {
    const { records, long } = known;
    this.#known = known;
    for (const one of attempts) {
      this.#attempts.set(one.attempt, one);
      this.#starts.set(one.attempt, latestStartOf(one));
    }
    this.#ends = attempts.map(({ attempt, ended }) => ({
      attempt,
      ended: ended === null ? Infinity : Date.parse(ended),
    }));
    for (const { wall, call } of records) if (call?.timing) this.#heard(call.timing, wall);
    for (const step of long) this.#heard(step, step.wall);
    // The later parts of a large retry are added after its creation.
    const copied = records.find(({ call }) => call?.timing?.attempt === 0)?.wall;
    this.#inheritedAt = copied ?? (job.retryOf === null ? -Infinity : Date.parse(job.created));
  }

  isInherited({ wall, call }: ArchivedStep): boolean {
    return call?.timing ? call.timing.attempt === 0 : wall <= this.#inheritedAt;
  }

  tryOf(record: ArchivedStep): TryView {
    const timing = record.call?.timing;
    const known = { ...(timing && { runMs: timing.runMs }), recorded: recordedAt(record) };
    if (this.isInherited(record)) return known;
    // Only the current attempt can record, so the time of a record identifies its attempt.
    const attempt = (timing ?? this.#ends.find(({ ended }) => ended >= record.wall))?.attempt;
    if (attempt === undefined) return known;
    const version = this.#attempts.get(attempt)?.version;
    return {
      attempt,
      ...(version !== undefined && { version }),
      ...(timing && { started: this.#startOf(timing) }),
      ...known,
    };
  }

  /** Whether the attempt that has added this record has ended, or belongs to another job. */
  hasAttemptEnded(record: ArchivedStep): boolean {
    const { attempt = 0 } = this.tryOf(record);
    return this.#attempts.get(attempt)?.ended !== null;
  }

  /** A step runs at most once per attempt, so a record from its attempt means that it has ended. */
  running(): RunningStepView[] {
    const { records, long } = this.#known;
    const isRecorded = ({ name, attempt }: HeardStep) =>
      records.some((record) => record.name === name && record.call?.timing?.attempt === attempt);
    return long
      .filter((step) => this.#attempts.get(step.attempt)?.ended === null && !isRecorded(step))
      .toSorted((a, b) => a.afterMs - b.afterMs)
      .map((step) => ({ name: step.name, attempt: step.attempt, started: this.#startOf(step) }));
  }

  #heard({ attempt, afterMs, runMs }: StepTiming, wall: number): void {
    const known = this.#starts.get(attempt) ?? Infinity;
    this.#starts.set(attempt, Math.min(known, wall - runMs - afterMs));
  }

  #startOf({ attempt, afterMs }: StepTiming): string {
    return new Date((this.#starts.get(attempt) ?? 0) + afterMs).toISOString();
  }
}

export function recordedAt({ wall }: ArchivedStep): string {
  return new Date(wall).toISOString();
}
