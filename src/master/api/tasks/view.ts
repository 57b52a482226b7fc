// Converts tasks, from the state or the archive, into the API's JSON views.

import { attemptOf, stateOf, workerOf } from "../../../core/columns.ts";
import { isHeld } from "../../../core/flows/held.ts";
import { isAsleep } from "../../../core/flows/families.ts";
import { inputsOf } from "../../../core/parts.ts";
import type { Job, State } from "../../../core/state.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { taskName } from "../../../protocol/ids.ts";
import { endReason, isHiddenLabel, taskState, taskStates } from "../../../protocol/model.ts";
import type { Labels } from "../../../protocol/model.ts";
import type { OutcomeItem } from "../../../protocol/outcome-block.ts";
import type { TaskView } from "../../../protocol/views.ts";
import type { RecordedOutcome } from "../../storage/archive/archive.ts";
import type { Master } from "../../wiring/parts.ts";
import { outcomeReason, runMsOf } from "../jobs/outcome-json.ts";
import { isSuspended } from "../../../core/steps/steps.ts";
import { waitViews } from "../../records/wait-views.ts";
import { phaseOfTask } from "../../../core/jobs/phases.ts";
import { parkedView } from "../../records/parked-view.ts";

/** How a list sees the tasks in the state. Only a running master has the reports of workers. */
export interface TaskViewer {
  readonly isRunning: (job: Job, task: number) => boolean;
  readonly view: (state: State, job: Job, task: number) => TaskView;
}

export function liveViewer(master: Master): TaskViewer {
  return {
    isRunning: (job, task) => isRunning(master, job, task),
    view: (state, job, task) => liveTaskView(master, state, job, task),
  };
}

/** The view of a task in the state, including the start and progress that its worker has reported. */
export function liveTaskView(master: Master, state: State, job: Job, task: number): TaskView {
  const view = recordedTaskView(state, job, task);
  if (view.state !== "assigned") return view;
  const running = isRunning(master, job, task);
  const progress = master.sessions.hints.progressOf(job.number, task) ?? null;
  return { ...view, state: running ? "running" : "assigned", progress };
}

/** What the state says about a task. */
export function recordedTaskView(state: State, job: Job, task: number): TaskView {
  const view = { ...taskView(state, job, task), ...phaseView(job, task) };
  if (isHeld(job, task)) return { ...view, asks: true };
  if (view.phase === "parked") return { ...view, parked: parkedView(job, state, task) };
  if (isSuspended(job, task)) return { ...view, suspended: waitViews(job, task) };
  return view.state === "assigned" && isAsleep(job, task) ? { ...view, asleep: true } : view;
}

/** An unused task of a service's version waits for nothing, so it has no phase. */
export function phaseView(job: Job, task: number): Pick<TaskView, "phase"> {
  const isUnused = job.spec.serves && stateOf(job.tasks, task) === taskState.waiting;
  const phase = isUnused ? undefined : phaseOfTask(job, task);
  return phase ? { phase } : {};
}

/** The task's input with its newline. It is empty once the state has dropped the task's part. */
export function inputLine(job: Job, task: number): Uint8Array {
  return inputsOf(job, task) ?? new Uint8Array(0);
}

export function isRunning({ sessions }: Master, job: Job, task: number): boolean {
  return (
    stateOf(job.tasks, task) === taskState.assigned &&
    sessions.isStarted(workerOf(job.tasks, task), [job.number, task, attemptOf(job.tasks, task)])
  );
}

/** The view of a task from its archived outcome. */
export function endedTaskView(
  job: string,
  { task, attempt, code }: Pick<OutcomeItem, "task" | "attempt" | "code">,
): TaskView {
  const { state, name } = outcomeReason(code);
  return {
    job,
    task,
    name: taskName(job, task),
    state,
    reason: name === "succeeded" ? null : name,
    attempt,
    worker: null,
    runMs: null,
    fence: null,
    progress: null,
  };
}

/** The worker and run time of the attempt that ended a task. */
export function ranOf(
  outcome: Pick<RecordedOutcome, "worker" | "micros">,
): Pick<TaskView, "worker" | "runMs"> {
  return { worker: outcome.worker, runMs: runMsOf(outcome) };
}

/** The path of an attempt's log in the worker's log folder. A short log has no file, so this is only its name. */
export function logFile(job: string, task: number, attempt: number): string {
  return `${job}/${task}.${attempt}.log`;
}

export function noSuchTask(job: string, task: number): SkeinError {
  return new SkeinError("not_found", `There is no task ${taskName(job, task)}.`, {
    hint: "Tasks are numbered from 0; `skein job get` shows how many there are.",
  });
}

export function noSuchWorker(id: string): SkeinError {
  return new SkeinError("not_found", `There is no worker ${id}.`, {
    hint: "`skein worker list` shows them.",
  });
}

function taskView(state: State, job: Job, task: number): TaskView {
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

/** Returns the labels that users set, without the label that a worker adds itself. */
export function ownLabels(labels: Labels): Labels {
  return Object.fromEntries(Object.entries(labels).filter(([name]) => !isHiddenLabel(name)));
}
