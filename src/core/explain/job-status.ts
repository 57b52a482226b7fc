// A job's state and task counts as users see them.

import { taskState, type JobState, type TaskCounts } from "../../protocol/model.ts";
import { isDormant, unended } from "../columns.ts";
import { isPacked } from "../packing/scanned.ts";
import { hasStarted } from "../packing/started.ts";
import type { Job, ScannedJob } from "../state.ts";

export function countsOf(job: Job): TaskCounts {
  const { counts } = job.tasks;
  return {
    waiting: counts[taskState.waiting] ?? 0,
    ready: counts[taskState.ready] ?? 0,
    backoff: counts[taskState.backoff] ?? 0,
    assigned: counts[taskState.assigned] ?? 0,
    succeeded: counts[taskState.succeeded] ?? 0,
    failed: counts[taskState.failed] ?? 0,
    cancelled: counts[taskState.cancelled] ?? 0,
  };
}

export function jobStateOf(job: ScannedJob): JobState {
  if (job.ended !== "") return job.ended;
  if (isPacked(job)) return hasStarted(job) ? "running" : "waiting";
  if (isDormant(job)) return "waiting";
  if (job.startedWall !== 0) return job.open && unended(job) === 0 ? "open" : "running";
  return job.open ? "open" : "waiting";
}
