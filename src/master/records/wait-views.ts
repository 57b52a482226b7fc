// What the views of jobs and tasks say about suspended tasks.

import type { Job } from "../../core/state.ts";
import { allSteps, stepsOf, suspendedIn } from "../../core/steps/steps.ts";
import type { WaitView } from "../../protocol/apps/step-views.ts";
import type { JobView } from "../../protocol/views.ts";

const shownMax = 10;
/** Programs may switch exhaustively over the released kinds, so a backoff and a limit reuse existing kinds. */
const kinds = {
  wait: "event",
  sleep: "sleep",
  backoff: "sleep",
  child: "child",
  limit: "sleep",
} as const;

/** The first open waits of a task. */
export function waitViews(job: Job, task: number): WaitView[] {
  return (stepsOf(job, task)?.waits ?? [])
    .slice(0, shownMax)
    .map(({ type, name, wall, limit }) => ({
      name,
      kind: kinds[type],
      ...(type === "backoff" && { isBackoff: true }),
      ...(limit && { limits: limit.charges.map((one) => one.limit) }),
      until: type === "child" || limit ? null : new Date(wall).toISOString(),
    }));
}

export function suspensionOf(job: Job): Pick<JobView, "suspended"> | undefined {
  const tasks = suspendedIn(job);
  if (tasks === 0) return undefined;
  for (const { task, isSuspended } of allSteps(job)) {
    if (isSuspended) return { suspended: { tasks, task, waits: waitViews(job, task) } };
  }
  return undefined;
}
