// Adds to the explanation of a cancelled task which of its dependencies did not succeed.

import { taskName } from "../../../protocol/ids.ts";
import { endReasons, type Dependency } from "../../../protocol/model.ts";
import { shortId } from "../../../text/format.ts";
import type { WhyView } from "../../../protocol/views.ts";
import type { ApiContext } from "../http/handler.ts";
import { findJob, isNotFound, readJob } from "../jobs/lookup.ts";
import { outcomeReason } from "../jobs/outcome-json.ts";
import { jobView, viewOfRow } from "../jobs/view.ts";

export async function withDependency(
  context: ApiContext,
  view: WhyView,
  job: number,
  task: number,
): Promise<WhyView> {
  if (view.state !== "cancelled") return view;
  // The rest of the explanation says so if the archive cannot be read.
  const text = await causeText(context, job, task).catch(() => undefined);
  if (text === undefined) return view;
  return {
    ...view,
    verdict: `${view.verdict} ${text}`,
    reasons: [...view.reasons, { rule: "dependency", text, workers: [] }],
  };
}

async function causeText(context: ApiContext, job: number, task: number) {
  const { outcome } = await context.master.archive.task(job, task);
  if (outcome?.code !== endReasons.upstream.code) return undefined;
  const { after } = await readJob(context, job, jobView, viewOfRow);
  const gone: string[] = [];
  for (const dependency of after.filter(({ on }) => on !== "ended")) {
    try {
      const text = await unmetText(context, dependency, task);
      if (text !== undefined) return text;
    } catch (error) {
      if (!isNotFound(error)) throw error;
      gone.push(dependency.job);
    }
  }
  return gone[0] && `It depends on job ${gone[0]}, which is no longer stored.`;
}

/** Returns undefined if the dependency has succeeded, or still may. */
async function unmetText(
  context: ApiContext,
  { job, mode }: Pick<Dependency, "job" | "mode">,
  task: number,
): Promise<string | undefined> {
  const number = await findJob(context, job);
  const upstream = await readJob(context, number, jobView, viewOfRow);
  const whole = `job ${job} (${upstream.task})`;
  if (mode === "all") return endText(whole, upstream.state, shortId(job));
  if (task >= upstream.tasks) {
    const isOpen = upstream.state === "open";
    return isOpen ? undefined : `It depends on task ${task} of ${whole}, which has no such task.`;
  }
  const { outcome } = await context.master.archive.task(number, task);
  const what = `task ${taskName(job, task)} (${upstream.task})`;
  return outcome && endText(what, outcomeReason(outcome.code).state, taskName(shortId(job), task));
}

function endText(what: string, state: string, name: string): string | undefined {
  if (state !== "failed" && state !== "cancelled") return undefined;
  const how = state === "failed" ? "has failed" : "was cancelled";
  return `It depends on ${what}, which ${how}: skein why ${name}`;
}
