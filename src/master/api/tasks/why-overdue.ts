// Adds to the explanation of a task that its aborted attempt is still running on a hosted worker (H8).

import { isTerminating, workerOf } from "../../../core/columns.ts";
import type { Job, State } from "../../../core/state.ts";
import type { WhyView } from "../../../protocol/views.ts";
import { overdueName, overdueText } from "../../health/alerts/check-overdue.ts";
import { overdueOf } from "../../workers/overdue-attempts.ts";
import type { ApiContext } from "../http/handler.ts";
import { readJob } from "../jobs/lookup.ts";

const abandonAdvice =
  "If it will never stop, restart its application or abandon it. An abandoned attempt keeps running, beside the work that follows it.";

export function withOverdue(
  context: ApiContext,
  { job: number, task }: { readonly job: number; readonly task: number },
  view: WhyView,
): Promise<WhyView> {
  const explain = (job: Job, state: State): WhyView => {
    const worker = state.workers.get(workerOf(job.tasks, task));
    const hasEnded = isTerminating(job.tasks, task);
    const overdue = overdueOf(state, context.master.sessions.conditions.loads, job, task);
    if (!worker?.hosted || !(overdue ?? hasEnded)) return view;
    const { id } = worker.info;
    const text = overdue
      ? `It is stalled, because it ignores its abort. ${overdueText(overdue)}`
      : `Its attempt was aborted, and is still running on worker ${id}.`;
    // The stall of an overdue attempt has a known cause, so the general sentence about it adds nothing.
    const others = view.reasons.filter(({ rule }) => !overdue || rule !== "progress");
    return {
      ...view,
      verdict: hasEnded ? `${view.verdict} ${text}` : text,
      reasons: [{ rule: "aborted", text, workers: [id] }, ...others],
      ...(overdue && {
        forecast: null,
        change: [{ text: abandonAdvice, command: `skein task abandon ${overdueName(overdue)}` }],
      }),
    };
  };
  return readJob(context, number, explain, () => view);
}
