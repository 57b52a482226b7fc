// Converts jobs, tasks, workers and queues from the state into the API's JSON views.

import { shownState } from "../../../core/commands/worker.ts";
import { unended } from "../../../core/commands/end-job.ts";
import { stoppedText } from "../../../core/explain/stopped.ts";
import { attemptOf, stateOf, workerOf } from "../../../core/columns.ts";
import type { Job, Queue, State, Worker } from "../../../core/state.ts";
import { shortCommandLine } from "../../../protocol/command-line.ts";
import { commandsLabel, endReason, taskState, taskStates } from "../../../protocol/model.ts";
import type { Code, Labels, TaskCounts } from "../../../protocol/model.ts";
import type { JobView, QueueView, TaskView, WorkerView } from "../../../protocol/views.ts";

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

export function taskView(state: State, job: Job, task: number): TaskView {
  const byte = stateOf(job.tasks, task);
  const worker =
    byte === taskState.assigned ? state.workers.get(workerOf(job.tasks, task)) : undefined;
  const code = job.tasks.run?.reason[task] ?? 0;
  const fence = job.tasks.run?.fence[task] ?? 0;
  return {
    job: job.id,
    task,
    name: `${job.id}/${task}`,
    state: taskStates[byte] ?? "waiting",
    reason: byte >= taskState.succeeded && code !== 0 ? endReason(code).name : null,
    attempt: attemptOf(job.tasks, task),
    worker: worker?.info.id ?? null,
    runMs: null,
    fence: fence === 0 ? null : fence,
    progress: null,
  };
}

export function workerView(
  worker: Worker,
  { connected, lastHour, fault }: Pick<WorkerView, "connected" | "lastHour" | "fault">,
): WorkerView {
  const { info } = worker;
  return {
    id: info.id,
    number: worker.number,
    incarnation: info.incarnation,
    state: shownState(worker),
    hostname: info.hostname,
    pid: info.pid,
    version: info.version,
    node: info.node,
    address: info.address,
    pool: info.pool,
    labels: ownLabels(info.labels),
    amounts: info.amounts,
    used: Object.fromEntries(worker.used),
    assigned: worker.activeCount + worker.aheadCount,
    ahead: worker.aheadCount,
    running: worker.activeCount,
    connected,
    lastHour,
    fault,
  };
}

/** Returns the labels that users set, without the label that a worker adds itself. */
export function ownLabels(labels: Labels): Labels {
  return Object.fromEntries(Object.entries(labels).filter(([name]) => name !== commandsLabel.name));
}

export function queueView(queue: Queue): QueueView {
  return {
    name: queue.name,
    paused: queue.paused,
    pausedReason: queue.paused && queue.pausedReason !== "" ? queue.pausedReason : null,
    ...queue.settings,
    waiting: queue.waiting,
    assigned: queue.assigned,
    jobs: queue.jobs,
  };
}
