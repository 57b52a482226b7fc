// A job's elapsed time, and its remaining time at its rate so far.

import type { JobView } from "../../../src/client/index.ts";

export function etaOf(
  job: Pick<JobView, "counts" | "tasks" | "started" | "asks" | "parked">,
  now: number,
): number | null {
  const { succeeded, failed, cancelled } = job.counts;
  const done = succeeded + failed + cancelled;
  // Nobody can tell when a person will answer.
  if (job.started === null || done === 0 || job.asks || job.parked) return null;
  return (Math.max(0, now - Date.parse(job.started)) / done) * (job.tasks - done);
}

export function tookMs({ started, ended }: JobView, now: number): number | null {
  if (started === null) return null;
  return Math.max(0, (ended === null ? now : Date.parse(ended)) - Date.parse(started));
}
