// Finds the work whose jobs keep being replaced or cancelled while they run, while none finishes. Each of them
// may make progress, or end before its timer shows anything. It may also be deliberate, so it is only a warning.

import { uniqueKeyOf } from "../../../core/flows/unique.ts";
import type { Job, JobSettings, ScannedJob } from "../../../core/state.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import type { UsualDurations } from "./usual-durations.ts";

export interface Interruption {
  /** The latest of the jobs. */
  readonly job: Pick<Job, "id" | "number" | "kind">;
  readonly jobs: number;
  /** The time since the first was interrupted. */
  readonly ms: number;
}

interface Series {
  job: Interruption["job"];
  jobs: number;
  ms: number;
  /** The value of `ms` when the latest was interrupted. */
  latestMs: number;
}

const jobsMin = 5;
const trackedMax = 1_000;

export class Interruptions {
  /** By unique name, or else by task. */
  readonly #series = new Map<string, Series>();
  found: readonly Interruption[] = [];

  get isIdle(): boolean {
    return this.#series.size === 0;
  }

  clear(): void {
    this.#series.clear();
    this.found = [];
  }

  /** Call this for each attempt that the stop of its job aborts. Schedules have their own report. */
  stopped({ id, number, kind, spec }: Job): void {
    if (spec.scheduled || spec.serves) return;
    const [name, job] = [nameOf(spec), { id, number, kind }];
    const known = this.#series.get(name);
    if (!known) {
      if (this.#series.size < trackedMax)
        this.#series.set(name, { job, jobs: 1, ms: 0, latestMs: 0 });
    } else if (number > known.job.number)
      Object.assign(known, { job, jobs: known.jobs + 1, latestMs: known.ms });
  }

  finished({ spec }: ScannedJob): void {
    if (this.#series.size > 0) this.#series.delete(nameOf(spec));
  }

  poll(passedMs: number, usual: UsualDurations): void {
    const found: Interruption[] = [];
    for (const [name, series] of this.#series) {
      series.ms += passedMs;
      const { job, jobs, ms, latestMs } = series;
      const quietMs = ms - latestMs;
      // The warning lasts until two more jobs would have been interrupted at this rate.
      const isOngoing = quietMs <= Math.max(pastLimits.stallMs, (2 * latestMs) / jobs);
      if (quietMs > pastLimits.stallAfterMs) this.#series.delete(name);
      else if (jobs >= jobsMin && isOngoing && latestMs >= usual.allowedMs(job.kind))
        found.push({ job, jobs, ms });
    }
    this.found = found;
  }
}

function nameOf(spec: JobSettings): string {
  return spec.unique === undefined ? spec.task : uniqueKeyOf(spec);
}
