// The views of a task, and the route that cancels one.

import { attemptOf, isEnded, stateOf, workerOf } from "../../../core/columns.ts";
import type { Job, State } from "../../../core/state.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { taskName } from "../../../protocol/ids.ts";
import { endReasons, taskState } from "../../../protocol/model.ts";
import type { TaskError } from "../../../protocol/model.ts";
import type { OutcomeItem } from "../../../protocol/outcome-block.ts";
import type { TaskView } from "../../../protocol/views.ts";
import type { Master } from "../../context.ts";
import { ask } from "../../context.ts";
import type { RecordedOutcome } from "../../archive/archive.ts";
import { taskView } from "../jobs/view.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { findJob, seeJob } from "../jobs/lookup.ts";
import { reasonOf, runMsOf } from "../jobs/outcome-json.ts";

/** The view of a task in the state, including the start and progress that its worker has reported. */
export function liveTaskView(master: Master, state: State, job: Job, task: number): TaskView {
  const view = taskView(state, job, task);
  if (view.state !== "assigned") return view;
  const running = isRunning(master, job, task);
  const progress = master.sessions.progressOf(job.number, task) ?? null;
  return { ...view, state: running ? "running" : "assigned", progress };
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
  const { state, name } = reasonOf(code);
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

/** The path of an attempt's log, relative to the worker's log folder. */
export function logFile(job: string, task: number, attempt: number): string {
  return `${job}/${task}.${attempt}.log`;
}

export function noSuchTask(job: string, task: number): SkeinError {
  return new SkeinError("not_found", `There is no task ${taskName(job, task)}.`, {
    hint: "Tasks are numbered from 0; `skein job get` says how many there are.",
  });
}

export function noSuchWorker(id: string): SkeinError {
  return new SkeinError("not_found", `There is no worker ${id}.`, {
    hint: "`skein worker list` shows them.",
  });
}

export async function cancelTask(
  context: ApiContext,
  { params, body }: Call<"cancelTask">,
): Promise<TaskView> {
  const { master } = context;
  const { task } = params;
  const job = await findJob(context, params.job);
  const see = () =>
    seeJob(
      context,
      job,
      (live, state) => {
        if (task >= live.tasks.count) throw noSuchTask(live.id, task);
        return { view: liveTaskView(master, state, live, task), over: isEnded(live.tasks, task) };
      },
      async ({ id }) => ({ view: await archivedView(context, id, job, task), over: true }),
    );
  const before = await see();
  if (before.over) return before.view;
  await ask(master, { kind: "cancelTask", job, task, error: cancelError(body.reason) });
  return (await see()).view;
}

function cancelError(said: string | undefined): Uint8Array | undefined {
  if (said === undefined || said === "") return undefined;
  const { name, text } = endReasons.cancelled;
  const error: TaskError = { name, message: `${text}: ${said}` };
  return Buffer.from(JSON.stringify(error));
}

async function archivedView(
  { master }: ApiContext,
  id: string,
  job: number,
  task: number,
): Promise<TaskView> {
  const { outcome } = await master.archive.task(job, task);
  if (!outcome) throw noSuchTask(id, task);
  return endedTaskView(id, outcome);
}
