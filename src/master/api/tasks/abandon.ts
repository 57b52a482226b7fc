// POST /v1/jobs/:job/tasks/:task/abandon: stops waiting for an overdue attempt (H8). Its worker then reports the attempt
// as ended, with the reason for which it was aborted, exactly as if its function had settled. A repeated request changes
// nothing.

import { workerOf } from "../../../core/columns.ts";
import type { AttemptName } from "../../../core/flows/flow.ts";
import { jobRunningOn } from "../../../core/hosted/note-overdue.ts";
import { isOnAny } from "../../../core/on-worker.ts";
import type { Job, State } from "../../../core/state.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { taskName } from "../../../protocol/ids.ts";
import { limits } from "../../../protocol/limits.ts";
import { duration } from "../../../text/format.ts";
import type { TaskView } from "../../../protocol/views.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import { abandonOrder, overdueOf } from "../../workers/overdue-attempts.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { findJob, readJob } from "../jobs/lookup.ts";
import { readTask } from "./cancel.ts";

interface Target {
  readonly name: string;
  readonly worker: number;
  readonly attempt: AttemptName;
}

const pollMs = 100;
const pollsMax = 100;

export async function handleAbandonTask(
  context: ApiContext,
  { bearer, params }: Call<"abandonTask">,
): Promise<TaskView & { abandoned: number | null }> {
  const { task } = params;
  const job = await findJob(context, params.job);
  const find = (live: Job, state: State) => targetIn(context, state, live, task);
  const target = await readJob(context, job, find, () => undefined);
  if (target) {
    await propose(context.master, { kind: "noteAbandon", on: target.name, actor: bearer });
    await abandon(context, target);
  }
  const { view } = await readTask(context, job, task);
  return { ...view, abandoned: target?.attempt.attempt ?? null };
}

/** @throws SkeinError `conflict` */
function targetIn({ master }: ApiContext, state: State, job: Job, task: number) {
  if (task >= job.tasks.count || !isOnAny(job.tasks, task)) return undefined;
  const name = taskName(job.id, task);
  const overdue = overdueOf(state, master.sessions.conditions.loads, job, task);
  if (overdue) {
    const attempt = { job: job.number, task, attempt: overdue.attempt };
    return { name, worker: overdue.worker.number, attempt } satisfies Target;
  }
  const hint = state.workers.get(workerOf(job.tasks, task))?.hosted
    ? `An attempt is overdue ${duration(limits.hostedOverdueMs)} after a timeout or a cancel. Cancel the job if nothing has aborted it, and try again then.`
    : "Cancel the job instead. Its worker is not hosted, and so kills an attempt that ignores its abort.";
  throw new SkeinError("conflict", `The attempt of task ${name} is not overdue.`, { hint });
}

/** The order is repeated until the attempt's end is durable, because it is lost with the worker's connection. */
async function abandon({ master, clock }: ApiContext, target: Target): Promise<void> {
  const { name, worker: number, attempt } = target;
  for (let polls = 0; polls < pollsMax; polls++) {
    const order = await readState(master, (state) => {
      const worker = state.workers.get(number);
      return worker && jobRunningOn(state, worker, attempt) && abandonOrder(state, [attempt]);
    });
    if (!order) return;
    master.sessions.sendTo(number, order);
    await new Promise<void>((resolve) => clock.after(pollMs, resolve));
  }
  const message = `The worker of task ${name} has not confirmed that the attempt is abandoned.`;
  throw new SkeinError("stalled", message, { hint: "Try again, or restart its application." });
}
