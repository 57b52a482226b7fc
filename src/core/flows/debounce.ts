// Bounds how long jobs with a unique name can replace each other before one of them runs (F10).
//
// A series begins with a job that replaces none, and ends when one of its jobs starts. Each job records how long its
// series had lasted when it was created, so the bound needs no state besides the jobs, and survives a failover.

import type { JobSpec } from "../../protocol/model.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { Job } from "../state.ts";
import type { Turn } from "../turn.ts";

type Now = Pick<Turn, "time" | "wall">;

/** "replace" also cancels a running job, so no bound could make one finish. "skip" never postpones a job. */
export function checkDelayMax(
  spec: Pick<JobSpec, "delayMaxMs" | "unique" | "overlap">,
): Refusal | undefined {
  const { delayMaxMs, unique, overlap = "follow" } = spec;
  if (delayMaxMs === undefined || (unique !== undefined && overlap === "follow")) return undefined;
  const message =
    '`delayMax` limits a debounce, so it requires `unique` with the overlap "follow".';
  return refuse("invalid", message, {
    hint: 'For example: { unique: "user-7", delay: "5s", delayMax: "1m" }.',
  });
}

/**
 * Whether the job's series has reached its longest wait. Such a job is no longer replaced, because its replacement
 * would go to the back of the queue, and steady enqueues would keep it there.
 */
export function isOverdue(now: Now, job: Job): boolean {
  const { delayMaxMs } = job.spec;
  return delayMaxMs !== undefined && job.wakeTime <= now.time && seriesMs(now, job) >= delayMaxMs;
}

/** Continues the series of the job that is replaced, if any, and shortens the delay to what is left of `delayMax`. */
export function debounced(now: Now, spec: JobSpec, replaced: Job | undefined): JobSpec {
  const { delayMaxMs } = spec;
  // An enqueue without the option still propagates the elapsed time, so that it cannot reset the bound of the other jobs.
  if ((delayMaxMs ?? replaced?.spec.delayMaxMs ?? replaced?.spec.debouncedMs) === undefined)
    return spec;
  const debouncedMs = replaced ? seriesMs(now, replaced) : 0;
  const leftMs = Math.max(0, (delayMaxMs ?? Infinity) - debouncedMs);
  return { ...spec, delayMs: Math.min(spec.delayMs, leftMs), debouncedMs };
}

/** Like a delay, it goes by whichever clock has advanced further, so an outage counts (T1). */
function seriesMs({ time, wall }: Now, job: Job): number {
  const byWall = job.ignoresWall ? 0 : wall - job.createdWall;
  return (job.spec.debouncedMs ?? 0) + Math.max(time - job.createdTime, byWall);
}
