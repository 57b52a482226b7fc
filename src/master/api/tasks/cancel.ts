// POST /v1/jobs/:job/tasks/:task/cancel: cancels one task. A task that has ended is returned unchanged.

import { isEnded } from "../../../core/columns.ts";
import { endReasons, type TaskError } from "../../../protocol/model.ts";
import type { TaskView } from "../../../protocol/views.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { readJob } from "../jobs/lookup.ts";
import { findOwnJob } from "../jobs/owner.ts";
import { endedTaskView, liveTaskView, noSuchTask } from "./view.ts";

export async function handleCancelTask(
  context: ApiContext,
  { bearer, params, body }: Call<"cancelTask">,
): Promise<TaskView> {
  const { master } = context;
  const { task } = params;
  const job = await findOwnJob(context, { bearer, params });
  const before = await readTask(context, job, task);
  if (before.over) return before.view;
  await propose(master, {
    kind: "cancelTask",
    job,
    task,
    error: cancelError(body.reason),
    actor: bearer,
  });
  return (await readTask(context, job, task)).view;
}

/** The view of a task, from the state or the archive, and whether it has ended. */
export function readTask(context: ApiContext, job: number, task: number) {
  return readJob(
    context,
    job,
    (live, state) => {
      if (task >= live.tasks.count) throw noSuchTask(live.id, task);
      const view = liveTaskView(context.master, state, live, task);
      return { view, over: isEnded(live.tasks, task) };
    },
    async ({ id }) => ({ view: await archivedView(context, id, job, task), over: true }),
  );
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
