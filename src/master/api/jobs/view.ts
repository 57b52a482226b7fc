// Converts jobs into the API's JSON views.

import { unended } from "../../../core/commands/end-job.ts";
import { stoppedText } from "../../../core/explain/stopped.ts";
import type { Job } from "../../../core/state.ts";
import { shortCommandLine } from "../../../protocol/command-line.ts";
import { taskState } from "../../../protocol/model.ts";
import type { Code, TaskCounts } from "../../../protocol/model.ts";
import type { JobView } from "../../../protocol/views.ts";

/** ISO 8601, or null for "not yet". */
export function iso(wall: number): string | null {
  return wall === 0 ? null : new Date(wall).toISOString();
}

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

export function jobStateOf(job: Job): JobView["state"] {
  if (job.ended !== "") return job.ended;
  if (job.startedWall !== 0) return job.open && unended(job) === 0 ? "open" : "running";
  return job.open ? "open" : "waiting";
}

/** The view for lists, and for responses to changes. */
export function jobView(job: Job): JobView {
  return { ...bareJobView(job), ...commandOf(job.spec.code) };
}

/** The view for a request for one job, which includes the full command. */
export function wholeJobView(job: Job): JobView {
  return { ...jobView(job), ...wholeCommandOf(job.spec.code) };
}

/** The shortened command line that lists show. */
export function commandOf(code: Code): Pick<JobView, "command"> {
  return code.kind === "command" ? { command: shortCommandLine(code.argv) } : {};
}

export function wholeCommandOf(code: Code): Pick<JobView, "argv" | "env" | "cwd"> {
  if (code.kind !== "command") return {};
  const { argv, env, cwd } = code;
  return { argv: [...argv], env: Object.keys(env), ...(cwd === undefined ? {} : { cwd }) };
}

/** What the archive keeps beside the job's spec. */
export function bareJobView(job: Job): JobView {
  const { spec } = job;
  return {
    id: job.id,
    number: job.number,
    state: jobStateOf(job),
    reason: job.stopping && stoppedText(job.stopping),
    task: spec.task,
    kind: spec.code.kind,
    queue: spec.queue,
    priority: spec.priority,
    labels: spec.labels,
    namespace: spec.namespace,
    by: spec.by,
    parent: spec.parent,
    retryOf: spec.retryOf,
    after: [...spec.after],
    tasks: job.tasks.count,
    open: job.open,
    counts: countsOf(job),
    attempts: job.attempts,
    attemptsLost: job.attemptsLost,
    runMs: Math.round(job.runMicros / 1000),
    created: new Date(job.createdWall).toISOString(),
    started: iso(job.startedWall),
    ended: iso(job.endedWall),
    retired: false,
  };
}
