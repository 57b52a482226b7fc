// Finds the tasks whose jobs keep deferring with `ctx.retryAfter` while none finishes. Work in a backoff is in no wait queue,
// so no timer sees this. It may also be deliberate polling, so it is only a warning, and a few jobs are not enough.

import { isEnded } from "../../../core/columns.ts";
import { pauseOf } from "../../../core/rates/key-pauses.ts";
import type { Job, ScannedJob, State } from "../../../core/state.ts";
import type { Poll } from "./stall-timers.ts";
import type { UsualDurations } from "./usual-durations.ts";

export interface Deferring {
  /** The first of the jobs. */
  readonly job: Job;
  readonly ms: number;
}

interface Deferred {
  readonly number: number;
  readonly task: number;
  times: number;
  ms: number;
}

const deferringMin = 5;
/** Only this many of the first jobs to defer are tracked, as a sample. */
const trackedMax = 20;

export class Deferrals {
  readonly #byName = new Map<string, Map<string, Deferred>>();
  found: readonly Deferring[] = [];

  get isIdle(): boolean {
    return this.#byName.size === 0;
  }

  clear(): void {
    this.#byName.clear();
    this.found = [];
  }

  deferred({ number, spec }: ScannedJob, task: number): void {
    const all = this.#byName.get(spec.task) ?? new Map<string, Deferred>();
    this.#byName.set(spec.task, all);
    const key = `${number}/${task}`;
    const known = all.get(key);
    if (known) known.times++;
    else if (all.size < trackedMax) all.set(key, { number, task, times: 1, ms: 0 });
  }

  finished({ spec }: ScannedJob): void {
    if (this.#byName.size > 0) this.#byName.delete(spec.task);
  }

  poll({ waits: { state }, recent, passedMs }: Poll, usual: UsualDurations): void {
    this.found = [...this.#byName].flatMap(([name, all]) => {
      const repeating: Deferring[] = [];
      for (const [key, one] of all) {
        const job = state.jobs.get(one.number);
        one.ms += passedMs;
        if (!job || recent.jobs.has(job.number) || !isPending(state, job, one.task))
          all.delete(key);
        else if (one.times > 1) repeating.push({ job, ms: one.ms });
      }
      if (all.size === 0) this.#byName.delete(name);
      const [first] = repeating;
      return first &&
        repeating.length >= deferringMin &&
        first.ms >= usual.allowedMs(first.job.kind)
        ? [first]
        : [];
    });
  }
}

/** A paused key and a paused queue have their own reports. */
function isPending(state: State, job: Job, task: number): boolean {
  if (job.ended !== "" || isEnded(job.tasks, task)) return false;
  return !pauseOf(state, job) && !state.queues.get(job.spec.queue)?.paused;
}
